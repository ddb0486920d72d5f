// How much do consumer groups cost, and how soon do they go on after a change, beside Apache Kafka? npm run bench -- groups [--groups N] ...
//
// One broker each, and both protocols: the classic one, and that of KIP-848. Members read nothing. They send a heartbeat every 3 s; members whose changes
// are timed send one every 100 ms. Commits and idle groups are measured when Kafka is warm.
import { setTimeout as pause } from 'node:timers/promises'
import { numberIn } from '../test/harness/proc.ts'
import { commits, coordinates, GroupMember, SESSION_MS } from './lib/group-member.ts'
import { type Target, withDefaults, withTargets } from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { SharedGroupMember } from './lib/shared-group-member.ts'
import { median } from './lib/stats.ts'
import { inWarmTurns, WARMING } from './lib/warm-turns.ts'

const values = benchOptions('groups', 'What do consumer groups cost, beside Apache Kafka?', {
  groups: [1_000, 'of three members each, at one broker'],
  rounds: [5, 'measurements of each; the median counts'],
  committers: [32, 'groups that commit at the same time, one offset after the other'],
  seconds: [10, 'for which each cost is measured'],
  warming: WARMING,
})
const HEARTBEAT_MS = 3_000

type Member = {
  readonly generation: number
  kill(): void
  leave(port: number): Promise<void>
}
type Join = (target: Target, group: string, heartbeatMs: number) => Promise<Member>

const PROTOCOLS: Readonly<Record<string, Join>> = {
  classic: ({ port }, group, heartbeatMs) => GroupMember.join(port, group, heartbeatMs),
  'KIP-848': ({ port, topic }, group, heartbeatMs) => SharedGroupMember.join(port, group, heartbeatMs, topic),
}

/** Milliseconds until all members have their partitions again after a change. */
async function untilShared(members: readonly Member[], change: () => unknown): Promise<number> {
  const before = Math.max(...members.map(({ generation }) => generation))
  const began = performance.now()
  await change()
  while (!members.every(({ generation }) => generation > before)) await pause(5)
  return performance.now() - began
}

async function timesOf(target: Target, protocol: string): Promise<Figures> {
  const joinAnother = () => PROTOCOLS[protocol]!(target, `timed ${protocol}`, 100)
  const members = [await joinAnother(), await joinAnother()]
  while (members.some(({ generation }) => generation === 0)) await pause(50)

  const joins: number[] = []
  const leaves: number[] = []
  for (let round = 0; round < values.rounds; round++) {
    const another = await joinAnother()
    joins.push(await untilShared([...members], () => {}))
    while (another.generation === 0) await pause(5)
    leaves.push(await untilShared(members, () => another.leave(target.port)))
  }

  for (const member of members) await member.leave(target.port)
  return { 'join ms': median(joins), 'leave ms': median(leaves) }
}

/** Milliseconds from the end of a dead member's session until other members have its partitions. Sessions of the newer protocol take 45 s. */
async function deathTime({ port }: Target, death: 'kill' | 'fallSilent'): Promise<number> {
  const join = () => GroupMember.join(port, death, 100)
  const members = [await join(), await join()]
  const times: number[] = []
  for (let round = 0; round < values.rounds; round++) {
    const victim = await join()
    while (!areTogether([...members, victim])) await pause(5)
    times.push((await untilShared(members, () => victim[death]())) - SESSION_MS)
    victim.kill()
  }
  for (const member of members) await member.leave(port)
  return median(times)
}

function areTogether([first, ...others]: readonly Member[]): boolean {
  const { generation } = first!
  return generation > 0 && others.every(other => other.generation === generation)
}

async function commitRate({ port, topic }: Target): Promise<number> {
  const ids = Array.from({ length: values.committers }, (_, i) => `committer ${i}`)
  const counts = await Promise.all(ids.map(id => commits(port, id, topic, values.seconds * 1_000)))
  return counts.reduce((sum, count) => sum + count, 0) / values.seconds
}

/** Returns, round by round, the processor time and the memory that the groups take while nothing happens. */
async function idleCostOf(target: Target, protocol: string): Promise<Figures[]> {
  const mibBefore = numberIn(target.servers[0]!.pid, 'status', 'VmRSS') / 1_024
  const members: Member[] = []
  for (let group = 0; group < values.groups; group++) {
    const three = [0, 1, 2].map(() => PROTOCOLS[protocol]!(target, `${protocol} ${group}`, HEARTBEAT_MS))
    members.push(...(await Promise.all(three)))
  }
  while (members.some(({ generation }) => generation === 0)) await pause(100)

  const [runs] = await inWarmTurns(
    [target],
    values,
    () => pause(values.seconds * 1_000),
    (_, { serverUs, seconds }) => ({ 'CPU %': serverUs / 1e4 / seconds }),
  )
  for (const member of members) member.kill()
  return runs!.map(run => ({
    'CPU %': run['CPU %']!,
    'more MiB': run.MiB! - mibBefore,
    'JIT %': run['JIT %']!,
  }))
}

/** Measures one target after the other, since the members of both would share this process. */
async function compare(
  title: string,
  targets: readonly Target[],
  measure: (target: Target) => Promise<Figures[]>,
): Promise<void> {
  const runs: Figures[][] = []
  for (const target of targets) runs.push(await measure(target))
  printRuns(title, targets, runs)
}

console.log(machineLine())
await withTargets({ brokers: 1, partitions: 1 }, async all => {
  const targets = withDefaults(all)
  for (const { port } of targets) await coordinates(port)
  printRuns(
    'commits',
    targets,
    await inWarmTurns(targets, values, commitRate, rate => ({ 'commits/s': rate })),
  )
  await compare('a member dies', targets, async target => [
    { 'killed ms': await deathTime(target, 'kill'), 'silent ms': await deathTime(target, 'fallSilent') },
  ])
  for (const protocol of Object.keys(PROTOCOLS)) {
    await compare(`rebalances, ${protocol}`, targets, async target => [await timesOf(target, protocol)])
    await compare(`${values.groups} idle groups, ${protocol}`, targets, target =>
      idleCostOf(target, protocol),
    )
  }
  console.log(
    `\njoin, leave: until all members have their shares again; killed, silent: the same, after the ${SESSION_MS / 1_000} s of a session`,
  )
})
