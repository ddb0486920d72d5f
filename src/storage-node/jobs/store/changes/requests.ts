// Applies the changes of one request within a transaction, which other requests may share.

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

/** A client's last request is remembered for longer than the client retries it. */
const CLIENT_MS = 600_000
/** These bytes are reserved in the stored response for the result of each change. */
const RESULT_BYTES = 200
const SUCCESSOR_CHANGES = 4
/**
 * A job that is refused with one of these errors will be sent again. In a queue with order by key, no later
 * job with the same key may be stored before it.
 */
const LACKS_CAPACITY: ReadonlySet<string | undefined> = new Set([
  'KEY_IS_FULL',
  'SCHEDULE_FULL',
  'KAFKA_STORAGE_ERROR',
])
const NOT_MADE: Changed = { results: [] }

type StoredRequest = Changed & { readonly request: number }

/** Describes the capacity that other queues have reserved for the children of a request. */
export type ReservedCapacity = {
  /** The errors of the changes that were refused capacity, keyed by the index of the change. */
  readonly faults: Readonly<Record<number, ChangeError>>
  /**
   * Returns true if the next change may have been refused only because of capacity that was reserved for an
   * earlier change, which was then not added.
   */
  readonly isInDoubt: (results: readonly ChangeResult[]) => boolean
  /** Releases the capacity that was reserved for flows that were not added. */
  readonly settle: (added: readonly ChangeResult[]) => Promise<unknown>
}

/**
 * `faults` has the errors of the changes that the receiving node has already refused, keyed by their index.
 * `staged` applies only to the first change.
 */
export type ChangeRequest = Omit<ChangeContext, 'takeRows' | 'keyError' | 'isSuccessor'> & {
  readonly capacity?: ReservedCapacity | undefined
  readonly body: ChangesBody
  readonly faults?: Readonly<Record<string, ChangeError>> | undefined
}

/**
 * Returns true if the request may join an open transaction. It must not read any list of the status table,
 * because the lists do not show the changes of earlier requests in that transaction.
 */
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

  // Capacity limits do not apply when a running job adds its successor. A refusal would end the whole series,
  // and capacity is only freed by jobs that make progress.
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

/**
 * Returns the response for a repeated request, or for one whose `ifNotes` or `ifJobs` condition fails.
 * Returns null if the changes must be applied.
 */
function responseWithoutChanges(
  transaction: Transaction,
  { client, ifNotes = [], ifJobs = [] }: ChangesBody,
): Changed | null {
  // The in-memory row has the number of the client's last request, so the stored response is read only for a
  // repeat.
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

/**
 * Applies as many changes as fit into the transaction. It stops at a flow whose capacity must be checked
 * again, and leaves that to the next request. Returns null if not even the first change fits.
 */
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

/** Applies all changes or none. Returns null if they do not fit into the transaction. */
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

/** Applies the first change that has no entry in `results` yet. */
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
    // What the change waits for is stored with its result, so that a repeat of the request waits too. Ending
    // an attempt waits for nothing but its own commit.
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
