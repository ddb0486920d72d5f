// A queue whose jobs a test moves by hand between the requests of a bulk change or of a list.

import type { ChangedJobs, ChangeJobsBody } from 'dmq-wire/rest/bulk-schemas'
import { type Change, changeAll } from 'dmq-wire/rest/client/change-all'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { JobPage } from 'dmq-wire/rest/one-job-schemas'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { until } from '../harness/until.ts'
import type { DeliveryScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

export const named = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}-${i}`)

export async function queueIn(scene: DeliveryScene, name: string, more: Partial<CreateQueueBody> = {}) {
  const settings = { backoff: 'fixed', backoffMs: HOUR_MS / 4, ...more } as const
  const queue = await queueWithLeaderIn(scene, name, settings)
  const ask = (body: ChangeJobsBody): Promise<ChangedJobs> =>
    scene.write('POST', `/queues/${name}/change-jobs`, body)
  const phases = async () => (await scene.describe(name)).phases!
  const page = (query: object): Promise<JobPage> =>
    scene.write('GET', `/queues/${name}/search?${new URLSearchParams(JSON.parse(JSON.stringify(query)))}`)
  const write = (ids: readonly string[], key?: string) =>
    scene.send(
      name,
      ids.map(id => ({ key, value: id, headers: [{ name: 'dmq-job-id', value: id }] })),
    )
  async function add(ids: readonly string[], job: Partial<ChangeOf<'add'>> = {}): Promise<void> {
    for (let from = 0; from < ids.length;)
      from += (
        await queue.change(ids.slice(from, from + 1_000).map(id => ({ add: { id, value: id, ...job } })))
      ).length
  }
  return {
    ...queue,
    name,
    ask,
    phases,
    page,
    /** Writes events to its topic. */
    write,
    add,
    /** Each job has its id for a value. */
    send: (ids: readonly string[], key?: string) => add(ids, { key: key ?? null }),
    /** `between` runs after each request but the last. */
    changeAll: (change: Change, between: (request: number) => Promise<unknown> = async () => {}) => {
      let requests = 0
      return changeAll(async body => {
        if (requests > 0) await between(requests)
        requests += 1
        return ask(body)
      }, change)
    },
    /** Resolves with the ids of all pages. `between` runs after each page but the last. */
    async list(
      query: object,
      between: (page: number) => Promise<unknown> = async () => {},
    ): Promise<string[]> {
      const ids: string[] = []
      for (let after: string | undefined, pages = 1; ; pages++) {
        const { jobs, next } = await page({ ...query, after })
        ids.push(...jobs.map(({ id }) => id!))
        if (next === null) return ids
        after = next
        await between(pages)
      }
    },
    /** Lets so many jobs fail once, so that they wait in a backoff. */
    async fail(jobs: number | readonly ReceivedJob[]): Promise<void> {
      const taken = typeof jobs === 'number' ? await scene.take(name, jobs) : jobs
      await scene.acknowledge(name, { release: taken.map(({ receipt }) => ({ receipt })) })
    },
    untilPhases: (wanted: Record<string, number>) =>
      until(`the counts ${JSON.stringify(wanted)}`, async () => {
        const counts: Record<string, unknown> = await phases()
        return Object.entries(wanted).every(([phase, count]) => counts[phase] === count)
      }),
  }
}
