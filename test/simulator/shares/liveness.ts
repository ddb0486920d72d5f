import { isDeepStrictEqual } from 'node:util'
import type { LoadedShare } from '../../../src/storage-node/coordinators/groups/share/share-groups.ts'
import { excused } from '../excuses.ts'
import { lettersIn } from '../invariants/deliveries.ts'
import { violated } from '../invariants/violation.ts'
import { ledShareOf } from '../job-internals.ts'
import { LETTERS } from './plan.ts'
import type { Group, SharesRun } from './run.ts'

/** Consumers need a while for all that has piled up: under order by key they get few records at a time. */
const PEACE_MS = 240_000
const LOOK_EVERY_MS = 200

/** Checks that every record is accepted, has a letter or is counted as deleted after the last fault, and that no state is left. */
export async function groupsDrain(run: SharesRun): Promise<void> {
  const { timeline, groups, senders, shareOperator } = run
  const end = timeline.now + PEACE_MS
  for (let missing: string | null = ''; missing !== null;) {
    await run.sleep(LOOK_EVERY_MS)
    missing = shareOperator.isAtWork ? 'the operator is not answered' : await senders.missing()
    for (const group of groups)
      for (const partition of group.judges.keys()) missing ??= leftIn(run, group, partition)
    if (missing !== null && timeline.now > end)
      violated('Q6', `not within ${PEACE_MS} ms of peace: ${missing}`)
  }
  for (const group of groups)
    for (const partition of group.judges.keys()) checkAllFinished(run, group, partition)
  run.coverage.add('groupsDrained')
}

export function storedOf(
  { world }: SharesRun,
  { name, topicId }: Group,
  partition: number,
): LoadedShare | undefined {
  const shards = world.machines.flatMap(({ process }) => process?.assembled?.coordinators.groups.loaded ?? [])
  return shards
    .map(({ shares }) => shares.share({ group: name, topicId, partition }))
    .find(share => share !== undefined)
}

function leftIn(run: SharesRun, group: Group, partition: number): string | null {
  const place = { topic: group.name, partition }
  const name = `${group.name}/${partition}`
  const stored = storedOf(run, group, partition)?.state
  const leader = run.truth.leaderOf(place)
  const process = leader === null ? null : run.world.machine(leader).process
  const led = process && ledShareOf(process, { group: group.name, topicId: group.topicId, partition })
  if (!stored || !led) return `${name} is not loaded`
  const lag = stored.lagAt(Math.max(led.end, run.truth.committed(place).length))
  if (lag > 0)
    return `${name} has a lag of ${lag}, with the records ${JSON.stringify([...stored.jobs].slice(0, 3))}`
  const [here, there] = [led.state, stored].map(state => JSON.parse(JSON.stringify(state.whole())))
  return isDeepStrictEqual(here, there)
    ? null
    : `the leader of ${name} has ${JSON.stringify(here)}, and the coordinator ${JSON.stringify(there)}`
}

function checkAllFinished(run: SharesRun, group: Group, partition: number): void {
  const { name, losesRecords, judges } = group
  const letters = lettersIn(run.truth, LETTERS)
  const unfinished = judges[partition]!.unfinished(value => letters.has(value))
  judges[partition]!.excuseDoubts(value => letters.has(value))
  const { deleted } = storedOf(run, group, partition)!.state.progress
  const lost = unfinished.length - (losesRecords ? deleted : 0)
  if (deleted > 0) run.coverage.add('unfinishedRecordsDeleted')
  if (letters.size > 0) run.coverage.add('groupLettersWritten')
  if (lost > 0 && !excused('letter-without-value', losesRecords && lost <= (letters.get('') ?? 0)))
    violated(
      'Q6',
      `${name}/${partition} has lost the offsets ${unfinished.slice(0, 10)}; ${deleted} are counted as deleted`,
    )
}
