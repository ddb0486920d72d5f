// Two queues for a flow, with the commands of an operator.

import { after, afterEach, before } from 'node:test'
import type { Queue } from '../../packages/dmq-queue/src/index.ts'
import { runDmq } from '../harness/cli.ts'
import { until } from '../harness/until.ts'
import { Scene } from './scene.ts'

export const phaseOf = async (queue: Queue<any>, id: string) => (await queue.job(id))?.phase
export const untilPhase = (queue: Queue<any>, id: string, phase: string | undefined) =>
  until(`${id} is ${phase}`, async () => (await phaseOf(queue, id)) === phase)
export const statesOf = async (queue: Queue<any>, id: string) =>
  (await queue.children(id)).map(({ state }) => state)
export const untilStates = (queue: Queue<any>, id: string, states: string[]) =>
  until(`the children are ${states}`, async () => `${await statesOf(queue, id)}` === `${states}`)

/** Starts a cluster for the tests of a file. */
export function flowScene() {
  const shared = {} as { scene: Scene }
  before(async () => {
    shared.scene = await Scene.start({ brokers: 2 })
  })
  afterEach(() => shared.scene.clear())
  after(() => shared.scene?.[Symbol.asyncDispose]())
  const dmq = async (...args: string[]) =>
    (await runDmq(shared.scene.cluster.restUrl, '', [...args, '--timeout', '120s'])).out
  const describe = async ({ name }: Queue<any>) => JSON.parse(await dmq('queue', 'describe', name, '--json'))
  return {
    shared,
    dmq,
    describe,
    /** `options`: of the second one. */
    async newQueues(options = {}): Promise<[Queue<any>, Queue<any>]> {
      const connection = shared.scene.connect()
      const names = await Promise.all(
        [{}, options].map(own => shared.scene.newQueue({ attempts: 1, ...own })),
      )
      return [connection.queue(names[0]!), connection.queue(names[1]!)]
    },
    untilDead: (queue: Queue<any>, count: number) =>
      until(`${count} jobs are dead, and have their dead letters`, async () => {
        const { dead, dying } = await describe(queue)
        return dead === count && dying === 0
      }),
  }
}
