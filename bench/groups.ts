// How much do consumer groups cost, and how soon do they go on after a change, beside Apache Kafka? npm run bench -- groups [--groups N] ...
//
// One broker each, and both protocols: the classic one, and that of KIP-848. Members read nothing. They send a heartbeat every 3 s; members whose changes
// are timed send one every 100 ms.
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { commits, coordinates, GroupMember, SESSION_MS } from './lib/group-member.ts'
import { cpuOf, type Target, withTargets } from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { SharedGroupMember } from './lib/shared-group-member.ts'
import { median } from './lib/stats.ts'

const values = benchOptions('groups', 'What do consumer groups cost, beside Apache Kafka?', {
  groups: [1_000, 'of three members each, at one broker'],
  rounds: [5, 'of joining, leaving and falling silent; the median counts'],
  committers: [32, 'groups that commit at the same time, one offset after the other'],
  seconds: [10, 'for which each cost is measured'],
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

type Times = { readonly joinMs: number; readonly leaveMs: number }

async function timesOf(target: Target, protocol: string): Promise<Times> {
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
  return { joinMs: median(joins), leaveMs: median(leaves) }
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

type Cost = { readonly mib: number; readonly cpuPercent: number }

/** Memory and processor time that the groups take while nothing happens. */
async function costOf(target: Target, protocol: string): Promise<Cost> {
  const before = memoryOf(target)
  const members: Member[] = []
  for (let group = 0; group < values.groups; group++) {
    const three = [0, 1, 2].map(() => PROTOCOLS[protocol]!(target, `${protocol} ${group}`, HEARTBEAT_MS))
    members.push(...(await Promise.all(three)))
  }
  while (members.some(({ generation }) => generation === 0)) await pause(100)

  const cpu = cpuOf(target)
  await pause(values.seconds * 1_000)
  const cpuPercent = (cpuOf(target) - cpu) / 1e4 / values.seconds
  const mib = memoryOf(target) - before
  for (const member of members) member.kill()
  return { mib, cpuPercent }
}

function memoryOf({ servers }: Target): number {
  const [, kib] = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${servers[0]!.pid}/status`, 'utf8'))!
  return Number(kib) / 1024
}

console.log(machineLine())
await withTargets({ brokers: 1, partitions: 1 }, async all => {
  const kinds = all.slice(0, 2)
  console.log('\n          commits/s  killed ms  silent ms')
  for (const target of kinds) {
    await coordinates(target.port)
    const deaths = [await deathTime(target, 'kill'), await deathTime(target, 'fallSilent')]
    const cells = [await commitRate(target), ...deaths].map(figure => figure.toFixed(0).padStart(10))
    console.log([target.name.padEnd(8), ...cells].join(' '))
  }
  console.log('\n          protocol  join ms  leave ms  memory MiB  idle CPU %')
  for (const protocol of Object.keys(PROTOCOLS))
    for (const target of kinds) {
      const { joinMs, leaveMs } = await timesOf(target, protocol)
      const { mib, cpuPercent } = await costOf(target, protocol)
      const cells = [
        ...[protocol.padStart(9), joinMs.toFixed(0).padStart(8), leaveMs.toFixed(0).padStart(9)],
        ...[mib.toFixed(0).padStart(11), cpuPercent.toFixed(1).padStart(11)],
      ]
      console.log([target.name.padEnd(8), ...cells].join(' '))
    }
  console.log(
    `\njoin, leave: until all members have their shares again; killed, silent: the same, after the ${SESSION_MS / 1_000} s of a session`,
  )
})
