// Backups and restores, queues and topics that are deleted and made again, and settings that change.

import type { Chance } from '../../harness/chance.ts'
import type { Tick } from '../history.ts'
import { QUEUES } from '../world.ts'
import { sendTogether } from './sends.ts'
import type { Stage } from './stage.ts'
import type { Steps } from './step.ts'

const TOPICS = QUEUES.flatMap(queue => ['--topic', queue])

const JOBS_IN_BATCH = 15

function sendBatch(stage: Stage, chance: Chance): Promise<void> {
  const frame = { queue: chance.pick(['main', ...QUEUES]), way: chance.pick(stage.scene.world.senders) }
  return sendTogether(
    stage,
    chance,
    Array.from({ length: JOBS_IN_BATCH }, () => stage.drafts.draw(chance, frame)),
  )
}

/**
 * Its first run is amid the work, and leaves files that the second must go on with. Most backups come early in a seed, so it sees to
 * jobs that have ended, and to some that have not begun.
 */
async function backUp(stage: Stage, chance: Chance, call: string): Promise<void> {
  const { scene } = stage
  const folder = scene.backup?.folder ?? scene.newFolder()
  const copy = () =>
    scene
      .dmq('copy', '--from', `kafka://${scene.cluster.brokers[0]}`, '--to', folder, ...TOPICS)
      .then(() => ({}))
  await stage.ask(call, copy)
  if (chance.happens(0.75)) {
    await sendBatch(stage, chance)
    await stage.catchUp()
  }
  await stage.workers.pause()
  if (chance.happens(0.5)) await sendBatch(stage, chance)
  await stage.standStill()
  await stage.actAtStandstill({ call, queue: 'main', effect: 'none', scope: {} }, copy)
  scene.backup = { folder, at: stage.lastStandstill!.at }
}

/** The paused workers stay connected, and go on with the queues that they find afterwards. */
async function rewind(
  stage: Stage,
  call: string,
  to: Tick,
  makeAgain: () => Promise<unknown>,
): Promise<void> {
  const { scene } = stage
  await stage.standStill()
  for (const queue of QUEUES) {
    const { keptTopics }: { keptTopics: string[] } = await scene.dmq('queue', 'delete', queue, '--yes')
    // It spares a topic that it takes for older than the queue. Neither a restore nor BullMQ takes a topic that exists.
    if (!scene.world.has.teams) for (const topic of keptTopics) await scene.dmq('topic', 'delete', topic)
  }
  await makeAgain()
  scene.rewound(call, to)
  await stage.standStill({ isClose: true })
}

function restore(stage: Stage, call: string): Promise<void> {
  const { scene } = stage
  const { folder, at } = scene.backup!
  return rewind(stage, call, at, () =>
    scene.dmq('copy', '--from', folder, '--to', scene.cluster.restUrl, '--finish', '--accept-retention'),
  )
}

function drawSettings({ scene: { world } }: Stage, chance: Chance) {
  const all = [
    { sets: { maxRunning: 1 }, flags: ['--max-running', '1'] },
    { sets: { maxRunning: 3 }, flags: ['--max-running', '3'] },
    ...(world.settings.fair ? [] : [true, false]).map(fair => ({
      sets: { fair },
      flags: [fair ? '--fair' : '--no-fair'],
    })),
    // A queue of BullMQ has these only as its limit of crashes.
    ...(world.owner === 'bullmq' ? [50] : [1, 2, 4]).map(attempts => ({
      sets: { attempts },
      flags: ['--attempts', `${attempts}`],
    })),
  ]
  return chance.pick(all)
}

export const REWINDS: Steps = {
  'dmq copy makes a backup, or restores it': {
    weight: ({ has }) => has.restores && 14,
    run: (stage, chance) =>
      stage.scene.backup === null || chance.happens(0.25)
        ? backUp(stage, chance, 'dmq copy, to a folder')
        : restore(stage, 'dmq copy --finish'),
  },
  'dmq queue delete --yes, and the queues are made again': {
    weight: ({ has }) => has.deletions && 3,
    run: (stage, _, call) => rewind(stage, call, 0, () => stage.scene.createQueues()),
  },
  'the topic of main is deleted and made again': {
    // The other teams would lose the events that they have not read.
    weight: ({ has }) => has.deletions && has.records && !has.teams && 6,
    async run(stage, _, call) {
      const { scene } = stage
      if ((await stage.standStill()).views.main!.unread > 0) return
      await stage.actAtStandstill({ call, queue: 'main', effect: 'none', scope: {} }, async () => {
        await scene.dmq('topic', 'delete', 'main', '--yes')
        await scene.dmq('topic', 'create', 'main', '--partitions', `${scene.world.settings.partitions}`)
        scene.areEventIdsKnown = false
        return {}
      })
    },
  },
  'dmq queue create, with other settings': {
    weight: ({ has }) => (has.newSettings ? 6 : 0.4),
    async run(stage, chance, call) {
      const { sets, flags } = drawSettings(stage, chance)
      await stage.standStill()
      await stage.actAtStandstill({ call, queue: 'main', effect: 'none', scope: {} }, async () => {
        const { keptLimits = [] } = await stage.scene.dmq('queue', 'create', 'main', ...flags)
        return keptLimits.length > 0 ? {} : { sets }
      })
    },
  },
}
