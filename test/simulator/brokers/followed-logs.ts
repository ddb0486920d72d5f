import type { KeptLogs } from '../../../src/storage-node/broker/cleanup/kept-logs.ts'
import type { PartitionLog } from '../../../src/storage-node/records/partition-log.ts'
import type { Records } from '../../../src/storage-node/records/records.ts'
import type { LogOwner } from '../../../src/storage-node/records/records-parts.ts'
import { DamagedRecords } from '../../../src/storage-node/records/unreadable-records.ts'
import type { LogInvariants, NamedLog } from '../invariants/brokers-logs.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import { DELETED, LOST, StoredLog, storedLog } from './stored-log.ts'

const READ_BYTES = 100_000

export type FollowedLogsParts = {
  readonly brokerId: number
  /** The stored logs of the machine, by partition. */
  readonly logs: Map<string, StoredLog>
  /** Logs that are set aside. They belong to no replica, and so are not among {@link logs}. */
  readonly keptLogs: KeptLogs
  /** True if the process has metadata with its own registration. */
  readonly isRegistered: () => boolean
  /** Runs a check, and fails the run if it throws. */
  readonly check: (work: (invariants: LogInvariants) => void) => void
}

/** Keeps the stored logs equal to the records of a process, and checks each step of these. Resolves when what is on the disk has been read. */
export async function followLogs(records: Records, parts: FollowedLogsParts): Promise<void> {
  const { brokerId, logs, check } = parts
  const found = new Map<string, StoredLog>()
  const kept = new Map<PartitionLog, StoredLog>()
  for (const log of records.logs) {
    const isKept = parts.keptLogs.all.has(log)
    const { key, stored } = followed(log, isKept ? new Map() : found, parts)
    await readInto(stored, log, isKept ? undefined : logs.get(key))
    if (isKept) kept.set(log, stored)
  }

  for (const [key, before] of logs)
    check(invariants =>
      invariants.restarted({ brokerId, key, stored: found.get(key) ?? new StoredLog() }, before),
    )
  logs.clear()
  for (const [key, stored] of found) logs.set(key, stored)
  followWholeLogs(records, kept, parts)
}

/** `before`: contents as the last process knew them. They stand for records that are damaged now. */
async function readInto(stored: StoredLog, log: PartitionLog, before = new StoredLog()): Promise<void> {
  const { records } = stored
  stored.skipTo(log.start)
  while (records.length < log.end)
    try {
      if (isInGap(log, records.length)) records.push(LOST)
      else for (const batch of await log.read(records.length, READ_BYTES)) stored.add(batch)
    } catch (error) {
      if (!(error instanceof DamagedRecords)) throw error
      records.push(before.records[records.length] ?? DELETED)
    }
}

function followWholeLogs(
  records: Records,
  kept: Map<PartitionLog, StoredLog>,
  parts: FollowedLogsParts,
): void {
  const { brokerId, logs, keptLogs, check, isRegistered } = parts
  const { create, delete: remove } = records
  records.create = (topicId, partition) => {
    const log = create.call(records, topicId, partition)
    // The log of an earlier replica may still wait for its deletion.
    if (logs.get(keyOfLog(log))?.real) logs.delete(keyOfLog(log))
    followed(log, logs, parts)
    return log
  }

  const { add, takeBack } = keptLogs
  keptLogs.add = log => {
    const stored = logs.get(keyOfLog(log))
    if (stored?.real === log) {
      kept.set(log, stored)
      logs.delete(keyOfLog(log))
    }
    add.call(keptLogs, log)
  }
  keptLogs.takeBack = log => {
    const stored = kept.get(log)
    if (stored !== undefined) logs.set(keyOfLog(log), stored)
    takeBack.call(keptLogs, log)
  }

  records.delete = log => {
    check(invariants => invariants.deletes({ brokerId, key: keyOfLog(log) }, isRegistered()))
    storedLog(logs, keyOfLog(log)).isDeleted = true
    logs.delete(keyOfLog(log))
    return remove.call(records, log)
  }
}

function followed(log: PartitionLog, logs: Map<string, StoredLog>, parts: FollowedLogsParts): NamedLog {
  const key = keyOfLog(log)
  const named = { brokerId: parts.brokerId, key, stored: storedLog(logs, key) }
  named.stored.real = log

  for (const follow of [
    followWrites,
    followRemovals,
    followReads,
    followSearches,
    followRepairs,
    followCompactions,
    followAborts,
  ])
    follow(log, named, parts)

  return named
}

function followWrites(log: PartitionLog, named: NamedLog, { check }: FollowedLogsParts): void {
  const { append, replicate } = log
  log.append = (batch, epoch) => {
    const offset = append.call(log, batch, epoch)
    check(invariants => invariants.appends(named, batch))
    named.stored.add(batch)
    return offset
  }

  log.replicate = batch => {
    replicate.call(log, batch)
    check(invariants => invariants.copies(named, batch))
    named.stored.add(batch)
  }
}

function followRemovals(log: PartitionLog, named: NamedLog, { check }: FollowedLogsParts): void {
  const { truncator } = log
  const { batchBefore, truncate, startAt, evictBefore } = truncator
  const { stored } = named
  truncator.batchBefore = async offset => {
    stored.cutAt = await batchBefore.call(truncator, offset)
    return stored.cutAt
  }

  truncator.truncate = (offset, number) => {
    check(invariants => invariants.cuts(named, offset))
    stored.records.length = offset
    stored.cutAt = Number.POSITIVE_INFINITY
    // An unclean election gives up committed records.
    stored.highWatermark = Math.min(stored.highWatermark, offset)
    return truncate.call(truncator, offset, number)
  }

  truncator.evictBefore = offset => {
    check(invariants => invariants.startsAt(named, offset))
    stored.skipTo(offset)
    return evictBefore.call(truncator, offset)
  }

  truncator.startAt = offset => {
    check(invariants => invariants.startsAt(named, offset))
    stored.skipTo(offset)
    return startAt.call(truncator, offset)
  }
}

function followReads(log: PartitionLog, named: NamedLog, { check }: FollowedLogsParts): void {
  const { reader } = log
  const { read } = reader
  reader.read = (offset, bytesMax, lending) => {
    const { number } = log
    const isThere = offset < log.end && !isInGap(log, offset)
    const checked = (batches: Buffer[]): Buffer[] => {
      // A truncation gives the log another number. Readers drop what was cut off or deleted meanwhile.
      const stays = log.number === number && offset >= log.start && !named.stored.isDeleted
      if (isThere && stays) check(invariants => invariants.reads(named, offset, batches))
      return batches
    }

    const batches = read.call(reader, offset, bytesMax, lending)
    return Array.isArray(batches) ? checked(batches) : batches.then(checked)
  }
}

function followSearches(log: PartitionLog, named: NamedLog, { check }: FollowedLogsParts): void {
  const { firstSince } = log.reader
  log.reader.firstSince = async time => {
    const { number, end } = log
    const found = await firstSince.call(log.reader, time)
    if (log.number === number && !named.stored.isDeleted)
      check(invariants => invariants.searches(named, time, end, found))
    return found
  }
}

function followCompactions(log: PartitionLog, named: NamedLog, { check }: FollowedLogsParts): void {
  const { compaction, replacer } = log
  const { run } = compaction
  const { replace } = replacer
  let isCompacting = false
  replacer.replace = (old, batches, bytesMax, swap) => {
    const taken: Buffer[] = []
    const done = (): void => {
      swap.done()
      if (isCompacting) check(invariants => invariants.compacts(named, taken))
    }
    return replace.call(replacer, old, noted(batches, taken), bytesMax, { ...swap, done })
  }
  compaction.run = (rules, replaced) => {
    isCompacting = true
    return run.call(compaction, rules, replaced).finally(() => {
      isCompacting = false
    })
  }
}

/** Checks what the index of aborted transactions tells readers. */
function followAborts(log: PartitionLog, named: NamedLog, { check }: FollowedLogsParts): void {
  const { aborted, segments } = log
  const { between } = aborted
  aborted.between = (from, to) => {
    const found = between.call(aborted, from, to)
    const haveChanged = segments.watch()
    const stable = Math.min(to, log.transactions.lastStableOffset(log.committed))
    if (Array.isArray(found)) return found
    return found.then(list => {
      if (!haveChanged()) check(invariants => invariants.tellsAborted(named, { from, to: stable }, list))
      return list
    })
  }
}

function followRepairs(log: PartitionLog, { stored }: NamedLog): void {
  const { repair } = log.repairer
  log.repairer.repair = async (range, batches, kind) => {
    const taken: Buffer[] = []
    const isDone = await repair.call(log.repairer, range, noted(batches, taken), kind)
    if (isDone) for (const batch of taken) stored.fillIn(batch)
    return isDone
  }
}

async function* noted(batches: AsyncIterable<Buffer>, taken: Buffer[]): AsyncGenerator<Buffer> {
  for await (const batch of batches) {
    taken.push(batch)
    yield batch
  }
}

export function keyOfLog({ topicId, partition: id }: LogOwner): string {
  return keyOf({ topicId, id })
}

function isInGap({ gaps }: PartitionLog, offset: number): boolean {
  return gaps.all.some(({ from, to }) => from <= offset && offset < to)
}
