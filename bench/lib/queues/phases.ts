// Queues whose jobs are all in one state.

import { until } from '../../../test/harness/until.ts'
import { request } from '../servers.ts'
import type { DmqQueue, DmqQueues } from './dmq.ts'
import { inBulks, MONTH_MS } from './own-rows.ts'

export const FILLED_PHASES = ['available', 'scheduled', 'retrying', 'dead'] as const
export type FilledPhase = (typeof FILLED_PHASES)[number]

const DAY_MS = 86_400_000
const FILL_MS = 3_600_000

/** Resolves with the URL of a new queue that has so many jobs in this state. */
export async function queueIn(dmq: DmqQueues, phase: FilledPhase, count: number): Promise<string> {
  const own: DmqQueue = await dmq.newQueue(phase, {
    attempts: phase === 'dead' ? 1 : 2,
    backoff: 'fixed',
    backoffMs: DAY_MS,
  })
  const { queue } = own
  const url = `${dmq.storage[0]!.url}/api/v1/storage/queues/${queue.name}`
  const fails = phase === 'retrying' || phase === 'dead'
  const worker = fails
    ? queue.work(() => Promise.reject('it fails'), { concurrency: 1_000, onError() {} })
    : null
  const options = phase === 'scheduled' ? { delayMs: MONTH_MS } : {}
  await inBulks(count, values => queue.sendMany(values.map(value => ({ value, ...options }))))
  const isFilled = async (): Promise<boolean> => {
    const { phases, dying } = (await request('GET', url)).body
    if (phases?.[phase] > count) throw new Error(`${phases[phase]} of ${count} jobs are counted as ${phase}`)
    // The node must be at rest when it is measured.
    return phases?.[phase] === count && dying === 0
  }
  await until(`${count} ${phase} jobs`, isFilled, FILL_MS)
  await worker?.stop()
  return url
}
