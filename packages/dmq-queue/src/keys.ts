// The keys of a queue.

import { contentOfText, exactTextOf } from 'dmq-wire/rest/exact-text'
import { keyInRequest } from 'dmq-wire/rest/key-in-request'
import type { KeyView } from 'dmq-wire/rest/key-schemas'
import * as routes from 'dmq-wire/rest/routes'
import { checked, checkedKey } from './checks.ts'
import { QueueError } from './errors.ts'
import { askQueue, type NamedQueue } from './job-info.ts'
import type { KeyFilter, KeyInfo, KeySettings } from './types.ts'

function infoOf({ isShown: _, warning, key, ...view }: KeyView): KeyInfo {
  if (warning !== undefined) process.emitWarning(warning, 'DmqWarning')
  return { key: exactTextOf(key), ...view }
}

export async function listKeys(queue: NamedQueue, filter: KeyFilter): Promise<KeyInfo[]> {
  const query = checked('keys', filter)
  const list = await askQueue(queue, routes.listKeysAtStorage, { query })
  if (list.unsearched === undefined) return list.keys.map(infoOf)
  throw new QueueError(
    'SEARCH_INCOMPLETE',
    `${list.unsearched} keys were not searched. Search again, or ask for the whole key with key()`,
  )
}

export async function showKey(queue: NamedQueue, key: string): Promise<KeyInfo> {
  const query = keyInRequest(checkedKey(key))
  const { keys } = await askQueue(queue, routes.listKeysAtStorage, { query })
  return { ...infoOf(keys[0]!), key }
}

export async function setKey(queue: NamedQueue, key: string, settings: KeySettings): Promise<KeyInfo> {
  const body = { ...checked('setKey', settings), key: contentOfText(checkedKey(key)) }
  return infoOf(await askQueue(queue, routes.setKeyAtStorage, { body }))
}
