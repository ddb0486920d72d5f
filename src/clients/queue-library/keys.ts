// The keys of a direct queue.

import { phasesToChange } from '../../shared/protocol/rest/job-phases.ts'
import type { KeyView } from '../../shared/protocol/rest/key-schemas.ts'
import { needsUpgrade } from '../../shared/protocol/rest/newer-settings.ts'
import { purgedPhasesOf } from '../../shared/protocol/rest/queue-counts.ts'
import { type RestRequest, requestOf } from '../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../shared/protocol/rest/route.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { textIn } from './attempt.ts'
import { checked, checkedName } from './checks.ts'
import { QueueError } from './errors.ts'
import { askAboutJobs } from './job-info.ts'
import type { Shared } from './queue.ts'
import type { KeyFilter, KeyInfo, KeySettings, PurgeOptions } from './types.ts'

function askAboutKeys<R extends Route>(shared: Shared, request: RestRequest<R>): Promise<AnswerOf<R>> {
  return askAboutJobs(shared, request).catch(cause => {
    throw cause.code === 'NOT_FOUND'
      ? new QueueError('UNSUPPORTED', needsUpgrade('calls for keys need'), { cause })
      : cause
  })
}

function infoOf({ isShown: _, key, ...view }: KeyView): KeyInfo {
  return { key: textIn(key), ...view }
}

export async function listKeys(shared: Shared, groupId: string, filter: KeyFilter): Promise<KeyInfo[]> {
  const query = checked('keys', filter)
  const { keys } = await askAboutKeys(
    shared,
    requestOf(routes.listKeysAtStorage, { params: { groupId }, query }),
  )
  return keys.map(infoOf)
}

export async function showKey(shared: Shared, groupId: string, key: string): Promise<KeyInfo> {
  const query = { key: checkedName('the key', key) }
  const { keys } = await askAboutKeys(
    shared,
    requestOf(routes.listKeysAtStorage, { params: { groupId }, query }),
  )
  return infoOf(keys[0]!)
}

export async function setKey(
  shared: Shared,
  groupId: string,
  key: string,
  settings: KeySettings,
): Promise<KeyInfo> {
  const body = { ...checked('setKey', settings), key: checkedName('the key', key) }
  return infoOf(await askAboutKeys(shared, requestOf(routes.setKeyAtStorage, { params: { groupId }, body })))
}

/** Resolves with the number of the jobs that are dropped. */
export async function purgeKey(
  shared: Shared,
  groupId: string,
  key: string,
  state: Exclude<PurgeOptions['state'], 'dead' | 'failed'>,
): Promise<number> {
  const params = { groupId }
  const filter = { key }
  const phases = purgedPhasesOf(state)
  let dropped = 0
  for (const state of phasesToChange('remove', phases))
    for (let after: string | null | undefined; after !== null; ) {
      const body = { action: 'remove', state, filter, after } as const
      const done = await askAboutKeys(shared, requestOf(routes.changeJobsAtStorage, { params, body }))
      dropped += done.changed
      after = done.next
    }
  return dropped
}
