import type { Chance } from '../../harness/chance.ts'
import { SCHEDULED_MAX } from '../brokers/assembly-options.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'
import { hasJob, inEachStore, rowsOf, rowsTakenIn, type Store, setRowsMax } from '../job-internals.ts'
import { inProcess, type Pace } from '../queues/queue-calls.ts'

/** So few that the small flows of a run reach them. */
export const SPARE_ROWS = 2
export const SHORTAGE_MS_MAX = 4_000
const LOOK_MS = 50

/** True if any leader has a job with this id, committed or not. */
export function isStored({ world }: BrokerRun, id: string): boolean {
  return world.machines.some(({ process }) => process?.listens && hasJob(process, id))
}

/** For a while the storage nodes have room for few more rows, or are far beyond their limits, as when other queues fill them. */
export async function runShortOfMemory(run: BrokerRun, chance: Chance, pace: Pace): Promise<void> {
  const { timeline, world, trace } = run
  const end = timeline.now + chance.between(500, SHORTAGE_MS_MAX)
  const freeRows = chance.pick([null, chance.between(0, 20)])
  const processes = world.machines.flatMap(({ process }) => (process?.listens ? process : []))
  const rowsMax = new Map<Store, number>()
  for (const process of processes) {
    const jobsMax = freeRows === null ? 0 : rowsTakenIn(process) + freeRows
    const note = (store: Store) =>
      rowsMax.set(store, Math.max(rowsOf(store), jobsMax + SPARE_ROWS) + SPARE_ROWS)
    setRowsMax(process, jobsMax)
    // In a transaction, since one that is under way may have found room already.
    void inProcess(process, () => inEachStore(process, note))
  }
  trace.note(0, 'memory', () => `is short until ${end}: ${freeRows ?? 'no'} rows are free`)
  for (; timeline.now < end; await pace.sleep(LOOK_MS))
    for (const [store, max] of rowsMax)
      if (rowsOf(store) > max)
        violated('Q30', `${store.queue} has ${rowsOf(store)} jobs and links, and room for ${max}`)
  for (const process of processes) setRowsMax(process, SCHEDULED_MAX)
}
