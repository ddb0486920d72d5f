// How long do producers wait when a broker is killed, beside Apache Kafka? npm run bench -- leader-loss [--runs N] [--silent N]
//
// Three brokers each, with default settings. One client writes record after record with acks=all. The leader of the partition is killed
// (SIGKILL), and the client tries the others until one takes its next record. A lost machine closes no connection, and is
// played by a process that stands still (SIGSTOP). Needs Java 25 and Maven.

import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../test/harness/until.ts'
import { type Target, withTargets } from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { isWritten, leaderOf } from './lib/one-by-one.ts'
import { benchOptions } from './lib/options.ts'
import { median } from './lib/stats.ts'

const values = benchOptions('leader-loss', 'How long do producers wait when a broker is killed?', {
  runs: [5, 'kills for each'],
  silent: [2, 'lost machines for each'],
})
const AGAIN_MS = 5

/** Kills the leader, or lets it fall silent. Resolves with the time until the next record was acknowledged, in milliseconds. */
async function lose({ servers, ports, topic }: Target, isSilent: boolean): Promise<number> {
  const leader = await until('all replicas are in sync', async () => {
    const found = await leaderOf(ports[0]!, topic).catch(() => null)
    return found?.inSync === servers.length ? found.port : null
  })
  const victim = servers[ports.indexOf(leader)]!
  const others = ports.filter(port => port !== leader)

  const begun = performance.now()
  if (isSilent) victim.pause()
  else void victim.end('SIGKILL')
  // The client gives up on the silent leader as soon as the metadata names another.
  const isElsewhere = async (): Promise<boolean> =>
    others.includes((await leaderOf(others[0]!, topic).catch(() => null))?.port ?? 0)
  while (isSilent && !(await isElsewhere())) await pause(AGAIN_MS)
  while (!(await isWritten(isSilent ? others.slice(0, 1) : others, topic))) await pause(AGAIN_MS)
  const ms = performance.now() - begun

  await victim.end('SIGKILL')
  victim.start()
  return ms
}

console.log(machineLine())
await withTargets({ brokers: 3, partitions: 1 }, async targets => {
  console.log('\n                        median ms   worst ms')
  for (const target of targets.slice(0, 2))
    for (const [how, runs] of [
      ['killed', values.runs],
      ['silent', values.silent],
    ] as const) {
      const times: number[] = []
      for (let run = 0; run < runs; run++) times.push(await lose(target, how === 'silent'))
      if (runs === 0) continue
      const cells = [median(times), Math.max(...times)].map(ms => ms.toFixed(0).padStart(10))
      console.log([`${target.name}, ${how}`.padEnd(22), ...cells].join(' '))
    }
})
