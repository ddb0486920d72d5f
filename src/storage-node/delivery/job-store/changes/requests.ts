// One request of changes within a transaction, which other requests may share.

import { isDeepStrictEqual } from 'node:util'

import type { Changed } from '../../../../shared/protocol/peers/tracked-messages.ts'
import type {
  Change,
  ChangeError,
  ChangeResult,
  ChangesBody,
} from '../../../../shared/protocol/rest/tracked-schemas.ts'
import { requestOf, turnOf } from '../../../queues/table/turn.ts'
import { stateOf } from '../../../queues/tracked/status.ts'
import type { CapacityCheck } from '../capacity.ts'
import { capacityCheck } from '../capacity.ts'
import { ALONE, type Store } from '../store.ts'
import type { Transaction } from '../transaction.ts'
import { apply } from './changes.ts'
import type { ChangeContext } from './children.ts'
import { NO_VERDICTS } from './plain-ids.ts'
import { refusal } from './steps.ts'

/** A client's last request is remembered for longer than it is repeated. */
const CLIENT_MS = 600_000
/** What the stored response takes for each change. */
const RESULT_BYTES = 200
const SUCCESSOR_CHANGES = 4
/** A job that is refused so will be sent again. Under order by key, no later job of its key may be stored before that. */
const LACKS_ROOM: ReadonlySet<string | undefined> = new Set([
  'KEY_IS_FULL',
  'SCHEDULE_FULL',
  'KAFKA_STORAGE_ERROR',
])
const NOT_MADE: Changed = { results: [], followUps: [] }

type StoredRequest = Changed & { readonly request: number }

/** The room in other queues for the children of a request. */
export type HeldCapacity = {
  /** By the indexes of the changes. */
  readonly faults: Readonly<Record<number, ChangeError>>
  /** True: the change behind these results may be refused only because of the room held for one of them that was not added. */
  readonly isInDoubt: (results: readonly ChangeResult[]) => boolean
  /** Gives back the room of the flows that were not added. */
  readonly settle: (added: readonly ChangeResult[]) => Promise<unknown>
}

/** `faults`: why the asked node has refused changes, by their indexes. `staged`: for the first change. */
export type ChangeRequest = Omit<ChangeContext, 'takeRows' | 'keyError'> & {
  readonly capacity?: HeldCapacity | undefined
  readonly body: ChangesBody
  readonly faults?: Readonly<Record<string, ChangeError>> | undefined
}

/** True if it reads no list of the table, which would lack the changes of the requests before it. */
export function mayJoin({ body, staged, markerVerdicts = NO_VERDICTS }: ChangeRequest): boolean {
  return (
    staged === undefined &&
    markerVerdicts === NO_VERDICTS &&
    body.changes.every(
      ({ add, end, take, update, log, attach }) =>
        (add ?? end ?? take ?? update ?? log ?? attach) !== undefined,
    )
  )
}

export function mayTouchFailed({ changes }: ChangesBody): boolean {
  return changes.some(
    ({ move, moveAll, remove, removeAll, cancel }) =>
      (move ?? moveAll ?? remove ?? removeAll ?? cancel) !== undefined,
  )
}

/** The caller sees to the follow-ups and the dead letters in its result. */
export async function applyRequest(
  transaction: Transaction,
  request: ChangeRequest,
): Promise<Changed | typeof ALONE> {
  const { store, clients, followUps, leftLetters, isEmpty: isFirst } = transaction
  const { changes, client, ifNotes, ifJobs } = request.body
  if (client !== undefined && clients.includes(client.id)) return ALONE
  // Its row has the number of its last request, so only a repeat reads the response to that.
  const row = client && store.rowOf('client', client.id)
  const last =
    row && requestOf(row.turn) >= client.request ? await store.valueAt<StoredRequest>(row) : undefined
  if (last !== undefined) return repeatOf(last, client!.request)
  for (const { name, value } of ifNotes ?? [])
    if (((await transaction.note(name))?.value ?? null) !== value) return NOT_MADE
  for (const { id, state } of ifJobs ?? []) {
    const status = await transaction.status(id)
    if ((status === undefined ? null : stateOf(status)) !== state) return NOT_MADE
  }

  // A running job that cannot add its successor would end a whole series, and room is only freed by jobs that go on.
  const isSuccessor =
    ifJobs?.some(({ state }) => state === 'active') === true &&
    changes.length <= SUCCESSOR_CHANGES &&
    changes.filter(({ add }) => add).length === 1
  const before = { followUps: followUps.length, leftLetters: leftLetters.length }
  const applyAll = (ifNotes ?? ifJobs) === undefined ? applyEach : applyWhole
  const results = await applyAll(
    transaction,
    isSuccessor ? { ...request, isSuccessor } : request,
    isSuccessor ? () => null : capacityCheck(transaction),
  )
  if (results === null && !isFirst) return ALONE
  const left = leftLetters.splice(before.leftLetters)
  const changed = {
    results: results ?? (applyAll === applyEach ? [tooLarge(store)] : changes.map(() => tooLarge(store))),
    followUps: followUps.splice(before.followUps),
    ...(left.length > 0 && { leftLetters: left }),
  }
  if (client === undefined || transaction.isEmpty) return changed
  const stored: StoredRequest = { request: client.request, ...changed }
  const placing = {
    list: 'notes',
    sortKey: transaction.now + CLIENT_MS,
    turn: turnOf(client.request),
  } as const
  transaction.addRow('client', client.id, stored, placing)
  clients.push(client.id)
  return changed
}

/** Makes as many changes as fit, and leaves a flow that has to be judged again to the next request. Null: not even the first fits. */
async function applyEach(
  transaction: Transaction,
  request: ChangeRequest,
  takeRows: CapacityCheck,
): Promise<ChangeResult[] | null> {
  const results: ChangeResult[] = []
  while (results.length < request.body.changes.length && !request.capacity?.isInDoubt(results))
    if (!(await transaction.ifItFits(() => applyNext(transaction, request, takeRows, results))))
      return results.length === 1 ? null : results.slice(0, -1)
  return results
}

/** Makes all changes or none. Null: they do not fit. */
async function applyWhole(
  transaction: Transaction,
  request: ChangeRequest,
  takeRows: CapacityCheck,
): Promise<ChangeResult[] | null> {
  const { changes } = request.body
  const results: ChangeResult[] = []
  const fits = await transaction.ifItFits(async () => {
    while (results.length < changes.length && results.at(-1)?.error === undefined)
      await applyNext(transaction, request, takeRows, results)
    // So that all of it is taken back.
    if (results.at(-1)!.error !== undefined) transaction.reserve(Number.POSITIVE_INFINITY)
  })
  if (fits) return results
  return results.at(-1)!.error === undefined ? null : changes.map(() => results.at(-1)!)
}

async function applyNext(
  transaction: Transaction,
  { body, faults, staged, reach, by, isSuccessor, capacity, markerVerdicts }: ChangeRequest,
  takeRows: CapacityCheck,
  results: ChangeResult[],
): Promise<void> {
  const followUps = transaction.followUps.length
  const change: Change = body.changes[results.length]!
  const refused = faults?.[results.length]
  const keyError = capacity?.faults[results.length]
  const context = {
    takeRows,
    reach,
    by,
    isSuccessor,
    keyError,
    markerVerdicts,
    staged: results.length === 0 ? staged : undefined,
  }
  const key = transaction.store.rules.isOrdered ? change.add?.key : undefined
  const error =
    refused ??
    (key == null
      ? undefined
      : results.find(({ endsKey }, i) => endsKey && isDeepStrictEqual(body.changes[i]!.add!.key, key))?.error)
  const result: ChangeResult = error === undefined ? await apply(transaction, change, context) : { error }
  if (key != null && error === undefined && LACKS_ROOM.has(result.error?.code)) result.endsKey = true
  const texts =
    (result.id?.length ?? 0) +
    (result.error?.message.length ?? 0) +
    (transaction.followUps[followUps]?.reason?.length ?? 0)
  transaction.reserve(RESULT_BYTES + 6 * texts)
  results.push(result)
}

export function tooLarge({ batchBytesMax }: Store): ChangeResult {
  return refusal(
    'MESSAGE_TOO_LARGE',
    `it does not fit into one write of the schedule, whose max.message.bytes is ${batchBytesMax}. A larger jobBytesMax of the queue raises that`,
  )
}

function repeatOf({ request, ...changed }: StoredRequest, asked: number): Changed {
  if (request === asked) return changed
  return {
    results: [refusal('INVALID_REQUEST', `the client has sent request ${request} since; this is ${asked}`)],
    followUps: [],
  }
}
