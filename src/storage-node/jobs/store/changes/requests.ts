// One request of changes within a transaction, which other requests may share.

import { isDeepStrictEqual } from 'node:util'
import type { Soon } from 'dmq-wire/base/soon'
import { after } from 'dmq-wire/base/soon'
import type { ChangeError, ChangeResult, ChangesBody } from 'dmq-wire/rest/job-change-schemas'
import type { Changed } from '../../../../shared/protocol/peers/leader-messages.ts'
import { stateOf } from '../../rules/status.ts'
import { requestOf, turnOf } from '../../rules/table/turn.ts'
import { capacityCheck, withoutLimit } from '../capacity.ts'
import { ALONE, type Store } from '../store.ts'
import type { OpenTransaction, Transaction } from '../transaction.ts'
import { awaitedSince, isRemoval } from './awaited.ts'
import { apply } from './changes.ts'
import type { ChangeContext } from './children.ts'
import { refusal } from './steps.ts'

/** A client's last request is remembered for longer than it is repeated. */
const CLIENT_MS = 600_000
/** What the stored response takes for each change. */
const RESULT_BYTES = 200
const SUCCESSOR_CHANGES = 4
/** A job that is refused so will be sent again. Under order by key, no later job of its key may be stored before that. */
const LACKS_CAPACITY: ReadonlySet<string | undefined> = new Set([
  'KEY_IS_FULL',
  'SCHEDULE_FULL',
  'KAFKA_STORAGE_ERROR',
])
const NOT_MADE: Changed = { results: [] }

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
export type ChangeRequest = Omit<ChangeContext, 'takeRows' | 'keyError' | 'isSuccessor'> & {
  readonly capacity?: HeldCapacity | undefined
  readonly body: ChangesBody
  readonly faults?: Readonly<Record<string, ChangeError>> | undefined
}

/** True if it reads no list of the table, which would lack the changes of the requests before it. */
export function mayJoin({ body, staged }: ChangeRequest): boolean {
  return (
    staged === undefined &&
    body.changes.every(
      ({ add, end, take, update, step, log, attach }) =>
        (add ?? end ?? take ?? update ?? step ?? log ?? attach) !== undefined,
    )
  )
}

export async function applyRequest(
  transaction: OpenTransaction,
  request: ChangeRequest,
): Promise<Changed | typeof ALONE> {
  const { store } = transaction
  const { changes, client, ifNotes, ifJobs } = request.body
  if (client !== undefined && transaction.hasChanged('client', client.id)) return ALONE
  const checking = transaction.run(reading => responseWithoutChanges(reading, request.body))
  const known = checking instanceof Promise ? await checking : checking
  if (known !== null) return known

  // A running job that cannot add its successor would end a whole series, and only jobs that go on free capacity.
  const isSuccessor =
    ifJobs?.some(({ state }) => state === 'active') === true &&
    changes.length <= SUCCESSOR_CHANGES &&
    changes.filter(({ add }) => add).length === 1
  const { reach, by } = request
  const takeRows = isSuccessor ? withoutLimit(transaction) : capacityCheck(transaction)
  const context = { takeRows, reach, by, isSuccessor }
  const start = transaction.savepoint()
  const isWhole = (ifNotes ?? ifJobs) !== undefined
  const results = await (isWhole ? applyWhole : applyEach)(transaction, request, context)
  if (results === null && !start.isEmpty) return ALONE

  const changed = {
    results: results ?? (isWhole ? changes.map(() => tooLarge(store)) : [tooLarge(store)]),
  }
  if (client === undefined || transaction.isEmpty) return changed
  const stored: StoredRequest = { request: client.request, ...changed }
  const placing = {
    list: 'notes',
    sortKey: transaction.now + CLIENT_MS,
    turn: turnOf(client.request),
  } as const
  transaction.setRow('client', client.id, stored, placing)
  return changed
}

/** For the repeat of a request, and for one whose notes or jobs are not as it has read them. Null: its changes are to be made. */
function responseWithoutChanges(
  transaction: Transaction,
  { client, ifNotes = [], ifJobs = [] }: ChangesBody,
): Changed | null {
  // The row has the number of the client's last request, so only a repeat reads the response to that.
  const row = client && transaction.store.rowOf('client', client.id)
  const last =
    row && requestOf(row.turn) >= client.request ? transaction.valueAt<StoredRequest>(row) : undefined
  if (last !== undefined) return repeatOf(last, client!.request)
  for (const { name, value } of ifNotes)
    if ((transaction.note(name)?.value ?? null) !== value) return NOT_MADE
  for (const { id, state } of ifJobs) {
    const status = transaction.status(id)
    if ((status === undefined ? null : stateOf(status)) !== state) return NOT_MADE
  }
  return null
}

/** Makes as many changes as fit, and leaves a flow that has to be judged again to the next request. Null: not even the first fits. */
async function applyEach(
  transaction: OpenTransaction,
  request: ChangeRequest,
  context: ChangeContext,
): Promise<ChangeResult[] | null> {
  const results: ChangeResult[] = []
  while (results.length < request.body.changes.length && !request.capacity?.isInDoubt(results)) {
    const savepoint = transaction.savepoint()
    const applying = applyNext(transaction, request, context, results)
    const result = applying instanceof Promise ? await applying : applying
    if (!transaction.keepIfItFits(savepoint)) return results.length === 0 ? null : results
    const pause = transaction.store.overlap.pauseAfter(results.push(result))
    if (pause !== null) await pause
  }
  return results
}

/** Makes all changes or none. Null: they do not fit. */
async function applyWhole(
  transaction: OpenTransaction,
  request: ChangeRequest,
  context: ChangeContext,
): Promise<ChangeResult[] | null> {
  const { changes } = request.body
  const savepoint = transaction.savepoint()
  const results: ChangeResult[] = []
  while (results.length < changes.length) {
    const result = await applyNext(transaction, request, context, results)
    if (result.error !== undefined) {
      transaction.rollBack(savepoint)
      return changes.map(() => result)
    }
    results.push(result)
  }
  return transaction.keepIfItFits(savepoint) ? results : null
}

/** Makes the change that follows these results. */
function applyNext(
  transaction: OpenTransaction,
  { body: { changes }, faults, staged, capacity }: ChangeRequest,
  context: ChangeContext,
  results: readonly ChangeResult[],
): Soon<ChangeResult> {
  const { store } = transaction
  const index = results.length
  const change = changes[index]!
  const key = store.rules.isOrdered ? change.add?.key : undefined
  const refused =
    faults?.[index] ??
    (key == null
      ? undefined
      : results.find(({ endsKey }, i) => endsKey && isDeepStrictEqual(changes[i]!.add!.key, key))?.error)
  const own =
    capacity === undefined && staged === undefined
      ? context
      : { ...context, keyError: capacity?.faults[index], staged: index === 0 ? staged : undefined }

  const since = transaction.effects.length
  return after(refused === undefined ? apply(transaction, change, own) : { error: refused }, result => {
    // It is stored with the result, so that a repeat of the request waits too. The end of an attempt is whole once it is committed.
    const awaited = change.end === undefined ? awaitedSince(transaction.effects, since) : null
    if (awaited !== null) {
      result.pending = { awaited: { ...awaited, removes: isRemoval(change) }, count: 1 }
      transaction.reserve(JSON.stringify(result).length)
    }
    if (key != null && refused === undefined && LACKS_CAPACITY.has(result.error?.code)) result.endsKey = true
    transaction.reserve(RESULT_BYTES + 6 * ((result.id?.length ?? 0) + (result.error?.message.length ?? 0)))
    return result
  })
}

export function tooLarge({ batchBytesMax }: Store): ChangeResult {
  return refusal(
    'MESSAGE_TOO_LARGE',
    `it does not fit into one write of the schedule, whose max.message.bytes is ${batchBytesMax}. A larger jobBytesMax of the queue raises that`,
  )
}

function repeatOf({ request, results }: StoredRequest, asked: number): Changed {
  if (request === asked) return { results }
  return {
    results: [refusal('INVALID_REQUEST', `the client has sent request ${request} since; this is ${asked}`)],
  }
}
