// The keys of a direct queue.

import type { KeyView } from '../../shared/protocol/rest/key-schemas.ts'
import { type RestRequest, requestOf } from '../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../shared/protocol/rest/route.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { checked, checkedKey } from './checks.ts'
import { QueueError } from './errors.ts'
import { askAboutJobs } from './job-info.ts'
import { textIn } from './job-value.ts'
import { keyInRequest } from './key-in-request.ts'
import { keysNeedUpgrade } from './older-nodes.ts'
import type { Shared } from './queue.ts'
import type { KeyFilter, KeyInfo, KeySettings } from './types.ts'

function askAboutKeys<R extends Route>(shared: Shared, request: RestRequest<R>): Promise<AnswerOf<R>> {
  return askAboutJobs(shared, request).catch(keysNeedUpgrade)
}

function infoOf({ isShown: _, warning, key, ...view }: KeyView): KeyInfo {
  if (warning !== undefined) process.emitWarning(warning, 'DmqWarning')
  return { key: textIn(key), ...view }
}

export async function listKeys(shared: Shared, groupId: string, filter: KeyFilter): Promise<KeyInfo[]> {
  const query = checked('keys', filter)
  const { keys, unsearched } = await askAboutKeys(
    shared,
    requestOf(routes.listKeysAtStorage, { params: { groupId }, query }),
  )
  if (unsearched === undefined) return keys.map(infoOf)
  throw new QueueError(
    'SEARCH_INCOMPLETE',
    `${unsearched} keys were not searched. Search again, or ask for the whole key with key()`,
  )
}

export async function showKey(shared: Shared, groupId: string, key: string): Promise<KeyInfo> {
  const query = keyInRequest(checkedKey(key))
  const { keys } = await askAboutKeys(
    shared,
    requestOf(routes.listKeysAtStorage, { params: { groupId }, query }),
  )
  return { ...infoOf(keys[0]!), key }
}

export async function setKey(
  shared: Shared,
  groupId: string,
  key: string,
  settings: KeySettings,
): Promise<KeyInfo> {
  const body = { ...checked('setKey', settings), key: checkedKey(key) }
  return infoOf(await askAboutKeys(shared, requestOf(routes.setKeyAtStorage, { params: { groupId }, body })))
}
