// Other teams, whose queues read the topic of `main`, and a topic with whatever Kafka's users write.

import type { Job } from '../../../packages/dmq-queue/src/index.ts'
import type { Chance } from '../../harness/chance.ts'
import { type Data, STATES } from '../history.ts'
import { HOUR_MS, READERS, type World } from '../world.ts'
import { targetOf } from './changes.ts'
import type { Scene } from './scene.ts'
import type { Stage } from './stage.ts'
import type { Step, Steps } from './step.ts'

const hex = (bytes: Uint8Array | string | null): string | null => bytes && Buffer.from(bytes).toString('hex')

function jsonOf(value: unknown): string {
  const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }
  return JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? rawJSON(`${one}`) : one))
}

/** The scene stops their worker, with its connection. */
export async function startTeams(scene: Scene): Promise<void> {
  const connection = scene.connection('admin', 'teams')
  const queues = []
  for (const [name, topic] of Object.entries(READERS))
    queues.push(await connection.createQueue(name, { topic, attempts: 100, backoff: 'off' }))
  function record({ queue, runId, key, value, bytes }: Job<unknown>): void {
    const headers = bytes.headers.map(one => `${one.name}=${hex(one.value)}`)
    const data = { key: hex(bytes.key), value: jsonOf(value), headers }
    scene.events.push({ type: 'received', at: scene.tick(), queue, runId, key, data })
  }
  connection.work(
    queues.filter(({ name }) => name !== 'team'),
    record,
    { concurrency: 8, onError: () => {} },
  )
}

const KEYS = [
  null,
  'k',
  'ü',
  '\uFFFD',
  '\uFFFDff',
  [0xff],
  [0xfe],
  [0, 0, 0, 0, 0, 0, 0, 0x80],
  [0xc3],
] as const
const VALUES = [null, 0, 'text', { account: 1234567890123456789n }, [-(2n ** 63n), 0.1], { a: { b: [] } }]
/** A service may copy the headers of what it has read. */
const HEADERS = [
  { name: 'dmq-job-id', value: Buffer.from('shared-1') },
  { name: 'trace', value: Buffer.from([0xff, 0]) },
  { name: 'trace', value: Buffer.from('twice') },
]

async function produce({ scene }: Stage, chance: Chance): Promise<void> {
  const drawn = Array.from({ length: chance.between(1, 12) }, () => ({
    key: chance.pick(KEYS.map(key => key && Buffer.from(key as string))),
    value: chance.pick(VALUES),
    headers: HEADERS.filter(() => chance.happens(0.3)),
  }))
  const records = drawn.map(one => ({ ...one, value: one.value === null ? null : jsonOf(one.value) }))
  for (const [i, position] of (await scene.cluster.produce('feed', ...records)).entries()) {
    const { key, value, headers } = drawn[i]!
    const listed = headers
      .filter(({ name }) => !name.startsWith('dmq-'))
      .map(one => `${one.name}=${hex(one.value)}`)
    wrote(scene, position, { key: hex(key), value: jsonOf(value), headers: listed })
  }
}

function wrote(scene: Scene, { partition, offset }: { partition: number; offset: number }, data: Data): void {
  scene.events.push({ type: 'written', at: scene.tick(), position: `${partition}-${offset}`, data })
}

function ofTeam(
  by: 'other' | 'replay',
  weight: number,
  run: (stage: Stage, chance: Chance) => Promise<unknown>,
): Step {
  return {
    weight: ({ has }: World) => has.teams && weight,
    run: (stage, chance, call) =>
      stage.act(chance, () => [
        { call, queue: 'main', effect: 'none', scope: {}, by, mayFailWith: ['AMBIGUOUS_JOB'] },
        () => run(stage, chance).then(() => ({})),
      ]),
  }
}

export const TEAMS: Steps = {
  'a Kafka producer of binary keys, tombstones and large integers': {
    weight: ({ has }) => has.teams && 5,
    run: (stage, chance, call) => stage.ask(call, () => produce(stage, chance)),
  },
  'Queue.publish': {
    weight: ({ has }) => has.teams && 3,
    run: (stage, chance, call) =>
      stage.ask(call, async () => {
        const value = chance.pick(VALUES)
        const position = await stage.scene.connection().queue('feed-a').publish(value, { key: 'ü' })
        wrote(stage.scene, position, { key: hex('ü'), value: jsonOf(value), headers: [] })
      }),
  },
  'Queue.replay': ofTeam('replay', 1.5, ({ scene }) => scene.queue('audit').replay({ from: 'earliest' })),
  'dmq queue replay': ofTeam('replay', 1, ({ scene }) =>
    scene.dmq('queue', 'replay', 'audit', '--from', 'earliest', '--yes'),
  ),
  'another team uses the ids of main in its own queue': ofTeam('other', 8, (stage, chance) => {
    const queue = stage.scene.connection().queue('team')
    const { id } = targetOf(stage, chance, STATES)
    return chance.pick<() => Promise<unknown>>([
      () => queue.cancel(id),
      () => queue.remove(id),
      () => queue.reschedule(id, { delayMs: 0 }),
      // Its queue has its own job for each event of main, and no send takes the id of that.
      () => queue.send(null, { id: /^\d+-\d+/.test(id) ? `of-${id}` : id, delayMs: HOUR_MS }),
      () => queue.purge(),
    ])()
  }),
}
