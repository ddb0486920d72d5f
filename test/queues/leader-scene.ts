import { isDeepStrictEqual } from 'node:util'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { ReadAnswer, ReadBody } from 'dmq-wire/rest/job-read-schemas'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { until } from '../harness/until.ts'
import type { DeliveryScene } from './delivery-scene.ts'

/** Creates a queue, and returns the requests about its statuses. */
export async function queueWithLeaderIn(
  scene: DeliveryScene,
  name: string,
  settings: Partial<CreateQueueBody> = {},
) {
  await scene.known(scene.create({ name, partitions: 1, ...settings }))
  const post = (route: string, body: object) => scene.atStorage('POST', `/queues/${name}/${route}`, body)
  const read = (body: ReadBody): Promise<ReadAnswer> => post('tracked/read', body)
  const change = async (changes: Change[]): Promise<any> =>
    (await post('tracked/change', { changes })).results
  const states = async (...ids: string[]) => (await read({ ids })).jobs.map(job => job?.state)
  const leader = () => {
    const { nodes } = scene.cluster
    const held = nodes.leaderOf(`${name}.scheduled`, 0)!
    return nodes.running
      .find(({ broker }) => broker.clusterView.brokerId === held.brokerId)!
      .jobs.schedules.of(held)!.queue!
  }
  return {
    read,
    change,
    states,
    leader,
    /** Each job has its id for a value. */
    add: (...ids: string[]) => change(ids.map(id => ({ add: { id, value: id } }))),
    until: (wanted: Record<string, string | undefined>) =>
      until(`the states ${JSON.stringify(wanted)}`, async () =>
        isDeepStrictEqual(await states(...Object.keys(wanted)), Object.values(wanted)),
      ),
    untilWaiting: (count: number) =>
      until(`${count} workers wait`, async () => (await scene.describe(name)).workers.length === count),
    async redrive(): Promise<void> {
      let next: object | undefined
      do next = (await scene.write('POST', `/queues/${name}/redrive`, { next })).next ?? undefined
      while (next !== undefined)
    },
  }
}
