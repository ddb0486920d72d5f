// The ways into a queue.

import type { Published, QueueError } from '../../../packages/dmq-queue/src/index.ts'
import type { Chance } from '../../harness/chance.ts'
import { until } from '../../harness/until.ts'
import type { Job, Sent } from '../history.ts'
import { CLOCK_OFF_MS, HOUR_MS, hasSchedulers, type World } from '../world.ts'
import { DELAY_MS, type Draft, type Frame, LOTS, valueFor, withDescendants } from './drafts.ts'
import { bullFlowOf, bullOptionsOf, newJobOf } from './options.ts'
import { NEIGHBOUR, refusalOf, type Value } from './scene.ts'
import type { Stage } from './stage.ts'
import { hasBullmq, hasOwnSender, type Steps } from './step.ts'

/** What a sender has heard of one job: its id, or its error. Null: nothing that tells. */
type Heard = { readonly id?: string | undefined; readonly isDuplicate?: boolean } | Error | null

/** Writes the jobs into the history before any can run, and their outcomes when the call has ended. */
async function send(
  { scene }: Stage,
  call: string,
  drafts: readonly Draft[],
  sendAll: () => Promise<readonly Heard[]>,
): Promise<void> {
  const asked = scene.tick()
  const flows = drafts.map(draft =>
    withDescendants(draft).map(
      ({ job }): Sent => ({ type: 'sent', job, call, asked, heard: asked, outcome: 'unknown' }),
    ),
  )
  for (const sent of flows.flat()) {
    scene.events.push(sent)
    scene.jobs.set(sent.job.name, sent.job)
  }
  const all = await sendAll().catch((error: QueueError) =>
    drafts.map((_, i): Heard => heardOf(error.outcomes?.[i] ?? error)),
  )
  const heard = scene.tick()
  for (const [i, flow] of flows.entries()) {
    const one = all[i]!
    if (one !== null && !(one instanceof Error))
      Object.assign(flow[0]!.job, { id: flow[0]!.job.id ?? one.id ?? null })
    for (const sent of flow) Object.assign(sent, { heard, ...outcomeOf(one) })
  }
}

function heardOf(outcome: string | Error): Heard {
  return typeof outcome === 'string' ? { id: outcome } : outcome
}

function heardAt({ scene }: Stage, { partition, offset }: Published): Heard {
  return scene.areEventIdsKnown ? { id: `${partition}-${offset}` } : {}
}

function outcomeOf(heard: Heard): Pick<Sent, 'outcome' | 'refusal'> {
  if (heard === null) return { outcome: 'unknown' }
  if (!(heard instanceof Error)) return { outcome: heard.isDuplicate ? 'duplicate' : 'stored' }
  return { outcome: (heard as QueueError).mayBeStored ? 'unknown' : 'refused', refusal: refusalOf(heard) }
}

function draw({ drafts, scene: { world } }: Stage, chance: Chance, way: Job['way'], few: number): Draft[] {
  const queue = chance.happens(0.9) ? 'main' : 'side'
  const isBacklog = world.has.backlogs && few > 1 && chance.happens(0.4)
  const frame: Frame = { queue, way, isBare: isBacklog }
  const count = isBacklog ? chance.pick([40, 120, 300]) : chance.between(1, few)
  return Array.from({ length: count }, () => drafts.draw(chance, frame))
}

function drawFlow({ drafts, scene: { world } }: Stage, chance: Chance, way: Job['way']): Draft {
  const isLarge = world.room !== null && chance.happens(0.4)
  if (!isLarge)
    return drafts.draw(chance, { queue: 'main', way, fanOut: [chance.between(1, 4), chance.between(1, 3)] })
  if (chance.happens(0.4))
    return drafts.draw(chance, { queue: 'main', way, grows: chance.pick([600, 1_500, 2_500]) })
  return drafts.draw(chance, {
    queue: 'main',
    way,
    fanOut: chance.pick([[800], [40, 60], [20, 200]]),
    isBare: true,
  })
}

/** Some flows are sent while the workers stand still, and are looked for at once. */
async function watched(
  stage: Stage,
  chance: Chance,
  call: string,
  { job }: Draft,
  sendIt: () => Promise<void>,
): Promise<void> {
  if (!chance.fork().happens(0.25)) return sendIt()
  await stage.standStill()
  await sendIt()
  await stage.glimpse(call, job.name, false)
  await stage.standStill()
}

/** A connection that is new knows nothing of its queue. */
function queueOf({ scene }: Stage, chance: Chance, name: string) {
  return scene.connection('admin', chance.happens(0.3) ? `sender ${scene.tick()}` : '').queue<Value>(name)
}

export function sendEach(
  stage: Stage,
  chance: Chance,
  call: string,
  drafts: readonly Draft[],
): Promise<void> {
  const queue = queueOf(stage, chance, drafts[0]!.job.queue)
  const sendOne = async (draft: Draft): Promise<Heard> => {
    const { value, ...options } = newJobOf(draft)
    let isDuplicate = false
    const onDuplicate = (): unknown => (isDuplicate = true)
    return queue.send(value, { ...options, onDuplicate }).then(id => ({ id, isDuplicate }), heardOf)
  }
  return send(stage, call, drafts, () => Promise.all(drafts.map(sendOne)))
}

function sendMany(stage: Stage, chance: Chance, call: string, drafts: readonly Draft[]): Promise<void> {
  const duplicates = new Set<Draft>()
  const jobs = drafts.map(draft => ({ ...newJobOf(draft), onDuplicate: () => duplicates.add(draft) }))
  const queue = queueOf(stage, chance, drafts[0]!.job.queue)
  return send(stage, call, drafts, async () => {
    const outcomes = await queue
      .sendMany(jobs)
      .catch((error: QueueError) => error.outcomes ?? Promise.reject(error))
    return outcomes.map((one, i) =>
      typeof one === 'string' ? { id: one, isDuplicate: duplicates.has(drafts[i]!) } : one,
    )
  })
}

/** BullMQ does not say that a job is a duplicate. */
function heardOfBullmq({ job }: Draft, id: string | undefined): Heard {
  return job.isIdShared ? null : { id }
}

function addBulk(stage: Stage, call: string, drafts: readonly Draft[]): Promise<void> {
  const { scene } = stage
  const bulk = drafts.map(draft => ({
    name: 'job',
    data: valueFor(draft.job),
    opts: bullOptionsOf(draft, scene.world),
  }))
  return send(stage, call, drafts, async () => {
    const outcomes = await scene
      .bullQueue(drafts[0]!.job.queue)
      .addBulk(bulk)
      .then(
        added => added.map(({ id }) => id),
        (error: QueueError) => error.outcomes ?? Promise.reject(error),
      )
    return outcomes.map((one, i) => (one instanceof Error ? one : heardOfBullmq(drafts[i]!, one)))
  })
}

/** Sends jobs of one queue in one call of the library that they were drawn for. */
export function sendTogether(stage: Stage, chance: Chance, drafts: readonly Draft[]): Promise<void> {
  return drafts[0]!.job.way === 'bullmq'
    ? addBulk(stage, 'BullMQ Queue.addBulk', drafts)
    : sendMany(stage, chance, 'Queue.sendMany', drafts)
}

/** So many keys that equal shares, or a weight that gives one slot, stay below half of what the weight is due. */
const RIVALS = ['k1', 'k2', 'k3', 'k4']
const JOBS_IN_CONTEST = { ofRival: 60, ofWeighted: 150 }

/** Lets the key with the weight compete with others, which have sent their jobs before it. Drawn steps hardly ever do that for long enough. */
export async function contest(stage: Stage, chance: Chance): Promise<void> {
  const { owner, keys } = stage.scene.world
  const jobsOf = (key: string, length: number): Draft[] =>
    Array.from({ length }, () =>
      stage.drafts.draw(chance, { queue: 'main', way: owner, key, isBare: true, succeeds: true }),
    )
  const drafts = [
    ...RIVALS.flatMap(key => jobsOf(key, JOBS_IN_CONTEST.ofRival)),
    ...jobsOf(keys[0]!, JOBS_IN_CONTEST.ofWeighted),
  ]
  const { workers } = stage
  await workers.pause()
  await sendTogether(stage, chance, drafts)
  await stage.standStill()
  await workers.resume()
  await until('the jobs of the contest have begun', async () => workers.begun >= drafts.length)
}

function timestampOf({ scene }: Stage, chance: Chance): number {
  return scene.now + (scene.world.has.clocksOff ? chance.pick([-CLOCK_OFF_MS, 0, CLOCK_OFF_MS]) : 0)
}

const ownFlows = (world: World): number | false => hasOwnSender(world) && world.has.flows && 14

export const SENDS: Steps = {
  'Queue.send': {
    weight: world => hasOwnSender(world) && 8,
    run: (stage, chance, call) => sendEach(stage, chance, call, draw(stage, chance, 'dmq-queue', 5)),
  },
  'Queue.send with children': {
    weight: ownFlows,
    run(stage, chance, call) {
      const draft = drawFlow(stage, chance, 'dmq-queue')
      return watched(stage, chance, call, draft, () => sendEach(stage, chance, call, [draft]))
    },
  },
  'Queue.sendMany': {
    weight: world => hasOwnSender(world) && 12,
    run: (stage, chance, call) => sendMany(stage, chance, call, draw(stage, chance, 'dmq-queue', 12)),
  },
  'Queue.publish as a user who may only write to the topic': {
    weight: ({ has }) => has.permissions && 3,
    run(stage, chance, call) {
      const drafts = draw(stage, chance, 'record', 8).map(draft => ({
        ...draft,
        job: { ...draft.job, queue: 'main' },
      }))
      const queue = stage.scene.queue('main', 'producer')
      const publish = async ({ job }: Draft): Promise<Heard> => {
        return heardAt(stage, await queue.publish(valueFor(job), { key: job.key ?? undefined }))
      }
      return send(stage, call, drafts, () => Array.fromAsync(drafts, publish))
    },
  },
  'Queue.send by a second team': {
    weight: ({ room }) => (room === null ? 0.3 : 8),
    run: (stage, chance, call) =>
      sendEach(stage, chance, call, [
        stage.drafts.draw(chance, { queue: NEIGHBOUR, way: 'dmq-queue', isBare: true }),
      ]),
  },
  'dmq job send': {
    weight: world => hasOwnSender(world) && 2,
    run(stage, chance, call) {
      const drafts = draw(stage, chance, 'command', 1)
      const { job, unique } = drafts[0]!
      const flags = {
        '--value': JSON.stringify(valueFor(job)),
        '--id': job.id,
        '--key': job.key,
        '--unique': unique,
        '--delay': job.isDelayed ? `${DELAY_MS}ms` : null,
      }
      const args = Object.entries(flags).flatMap(([flag, value]) => (value == null ? [] : [flag, value]))
      return send(stage, call, drafts, async () => [await stage.scene.dmq('job', 'send', job.queue, ...args)])
    },
  },
  'a Kafka producer': {
    weight: ({ has }) => (has.records || has.teams) && 8,
    run(stage, chance, call) {
      const drafts = draw(stage, chance, 'record', 12)
      const timestamp = timestampOf(stage, chance)
      const records = drafts.map(({ job }) => ({
        key: job.key,
        value: JSON.stringify(valueFor(job)),
        timestamp,
      }))
      return send(stage, call, drafts, async () => {
        const positions = await stage.scene.cluster.produce(drafts[0]!.job.queue, ...records)
        return positions.map(position => heardAt(stage, position))
      })
    },
  },
  'a Kafka client that writes a dead letter back': {
    weight: ({ has }) => has.records && has.failures && 2,
    async run(stage, chance, call) {
      const { cluster, jobs } = stage.scene
      const letter = (await cluster.records('dlq.main')).at(-1)
      const original = jobs.get(JSON.parse(letter?.value ?? '{}').job)
      if (original === undefined || original.parent !== null || jobs.has(`${original.name}/0`)) return
      const drawn = stage.drafts.draw(chance, {
        queue: 'main',
        way: 'replay',
        key: original.key,
        isBare: true,
      })
      // Its headers give the copy the id of the original.
      const job = { ...drawn.job, id: original.id, isIdShared: true }
      Object.assign(original, { isIdShared: true })
      const record = { key: letter!.key, value: JSON.stringify(valueFor(job)), headers: letter!.headers }
      await send(stage, call, [{ ...drawn, job }], async () =>
        (await cluster.produce('main', record)).map(() => ({})),
      )
    },
  },
  'BullMQ Queue.add': {
    weight: world => hasBullmq(world) && 8,
    async run(stage, chance, call) {
      const { scene } = stage
      for (const draft of draw(stage, chance, 'bullmq', 4).slice(0, 4)) {
        const { job } = draft
        const isOff = scene.world.has.clocksOff && !job.isDelayed
        const options = {
          ...bullOptionsOf(draft, scene.world),
          ...(isOff && { timestamp: timestampOf(stage, chance) }),
        }
        await send(stage, call, [draft], async () => [
          heardOfBullmq(draft, (await scene.bullQueue(job.queue).add('job', valueFor(job), options)).id),
        ])
      }
    },
  },
  'BullMQ Queue.addBulk': {
    weight: world => hasBullmq(world) && 12,
    run: (stage, chance, call) => addBulk(stage, call, draw(stage, chance, 'bullmq', 12)),
  },
  'BullMQ FlowProducer.add': {
    weight: world => hasBullmq(world) && world.has.flows && 12,
    run(stage, chance, call) {
      const { scene } = stage
      const draft = drawFlow(stage, chance, 'bullmq')
      const add = async () => [{ id: (await scene.flowProducer.add(bullFlowOf(draft, scene.world))).job.id }]
      return watched(stage, chance, call, draft, () => send(stage, call, [draft], add))
    },
  },
  'BullMQ FlowProducer.addBulk': {
    weight: world => hasBullmq(world) && world.has.flows && 3,
    run(stage, chance, call) {
      const { scene } = stage
      const drafts = [1, 2].map(() => drawFlow(stage, chance, 'bullmq'))
      return send(stage, call, drafts, async () => {
        const trees = await scene.flowProducer.addBulk(drafts.map(draft => bullFlowOf(draft, scene.world)))
        return trees.map(({ job }) => ({ id: job.id }))
      })
    },
  },
  'Queue.repeat + Queue.runNow': {
    weight: ({ has }) => has.cron && 5,
    run(stage, chance, call) {
      const name = chance.pick(CRONS)
      const queue = stage.scene.queue('main')
      return stage.ask(call, async () => {
        await queue.repeat(
          name,
          { job: name, lot: LOTS[0]! },
          { everyMs: HOUR_MS, overlap: chance.pick(['skip', 'allow'] as const) },
        )
        await queue.runNow(name)
      }, ['SCHEDULE_FULL'])
    },
  },
  'dmq cron set + dmq cron run + dmq cron pause + dmq cron resume': {
    weight: ({ has }) => has.cron && 2,
    run(stage, chance, call) {
      const name = chance.pick(CRONS)
      const cron = (verb: string, ...more: string[]) => stage.scene.dmq('cron', verb, 'main', name, ...more)
      return stage.ask(call, async () => {
        await cron('set', '--cron', '@hourly', '--value', JSON.stringify({ job: name, lot: LOTS[0] }))
        await cron(chance.pick(['run', 'pause', 'resume']))
      }, ['SCHEDULE_FULL'])
    },
  },
  'BullMQ Queue.upsertJobScheduler + dmq job remove ID, of its next job': {
    weight: world => hasSchedulers(world) && 8,
    async run(stage, chance, call) {
      const { scene } = stage
      const template = { name: 'job', data: { job: SCHEDULER, lot: LOTS[0]! } }
      let id = ''
      await stage.ask(call, async () => {
        id = (
          await scene.bullQueue('main').upsertJobScheduler(SCHEDULER as never, { every: HOUR_MS }, template)
        ).id!
      })
      if (chance.happens(0.5)) return
      await stage.record(
        {
          call,
          queue: 'main',
          effect: 'remove',
          scope: { id },
          isPartial: true,
          mayFailWith: ['INVALID_REQUEST', 'UNKNOWN_JOB'],
        },
        () => scene.dmq('job', 'remove', 'main', id, '--id').then(() => ({})),
        false,
      )
    },
  },
  'BullMQ Queue.removeJobScheduler': {
    weight: world => hasSchedulers(world) && 0.5,
    run: (stage, _, call) =>
      stage.ask(call, () => stage.scene.bullQueue('main').removeJobScheduler(SCHEDULER)),
  },
  'Queue.stopRepeating + dmq cron delete': {
    weight: ({ has }) => has.cron && 0.5,
    run(stage, chance, call) {
      const name = chance.pick(CRONS)
      const { scene } = stage
      return stage.ask(
        call,
        () =>
          chance.happens(0.5)
            ? scene.queue('main').stopRepeating(name)
            : scene.dmq('cron', 'delete', 'main', name),
        ['UNKNOWN_JOB'],
      )
    },
  },
}

export const CRONS = ['cron-1', 'cron-2']

export const SCHEDULER = 'cron-3'
