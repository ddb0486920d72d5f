// Calls that overlap, ids that come again, and parts of a queue that are deleted under it.

import type { Chance } from '../../harness/chance.ts'
import type { Job, Report } from '../history.ts'
import { isParent, listedJobs, redrive, SINGLE } from './changes.ts'
import type { Deed, Draft } from './drafts.ts'
import { sendEach, sendTogether } from './sends.ts'
import type { Stage } from './stage.ts'
import type { Step, Steps } from './step.ts'
import { hasOwnSender } from './step.ts'

const IDS = 60
const SENDERS = 4
const ROUNDS = 3

/** Lets many jobs die, and changes all dead jobs while their ids are sent again. */
function whileIdsComeAgain(effect: 'remove' | 'retry', change: (stage: Stage) => Promise<Report>): Step {
  return {
    weight: world => hasOwnSender(world) && world.has.sharedIds && world.room === null && 4,
    async run(stage, chance, call) {
      const draftsOf = (deeds: Deed[]): Draft[] =>
        Array.from({ length: IDS }, (_, i) => {
          const draft = stage.drafts.draw(chance, {
            queue: 'main',
            way: 'dmq-queue',
            key: null,
            isBare: true,
          })
          stage.drafts.scripts.set(draft.job.name, { deeds: [...deeds], grows: 0 })
          return { ...draft, job: { ...draft.job, id: `again-${i}`, isIdChosen: true, isIdShared: true } }
        })
      await sendEach(stage, chance, 'Queue.send', draftsOf(['rejects']))
      await stage.catchUp()
      await stage.standStill()

      const later = draftsOf([])
      const sendAll = async (): Promise<void> => {
        while (later.length > 0) await sendEach(stage, chance, 'Queue.send', [later.pop()!])
      }
      const intent = { call, queue: 'main', effect, scope: { states: ['dead'] } } as const
      await Promise.all([
        stage.record(intent, () => change(stage), false),
        ...Array.from({ length: SENDERS }, sendAll),
      ])
      await stage.standStill()
    },
  }
}

/** Makes a call of each effect on a job whose handler is halfway through its work. A drawn call hardly ever meets one. */
async function meetHandlers(stage: Stage, chance: Chance): Promise<void> {
  const { world } = stage.scene
  const calls = Object.entries(SINGLE).filter(([, { weight }]) => weight(world))
  for (const alike of Map.groupBy(calls, ([, { effect }]) => effect).values()) {
    const grows = world.has.flows ? chance.between(2, 3) : 0
    const draft = stage.drafts.draw(chance, {
      queue: 'main',
      way: chance.pick(world.senders),
      isBare: true,
      grows,
    })
    const { job } = draft
    stage.drafts.scripts.get(job.name)!.deeds.unshift('hangs')
    await sendTogether(stage, chance, [draft])
    await stage.catchUp()
    const drawn = chance.pick(alike.filter(([, { isWanted }]) => isWanted(stage, job)))
    if (drawn !== undefined && job.id !== null) {
      const [call, { on }] = drawn
      await stage.record(...on(stage, chance, call, { queue: job.queue, id: job.id }), false)
    }
    await stage.standStill()
  }
}

/** Returns a job for each id that only finished jobs have, and no parent. The dead ones come first. */
function withFreeIds(stage: Stage, chance: Chance): Job[] {
  const byId = Map.groupBy(listedJobs(stage), ({ job }) => `${job.queue} ${job.id}`)
  const isPlain = (job: Job): boolean =>
    job.way === 'dmq-queue' && job.isIdChosen && !job.isUnique && !isParent(stage, job)
  const free = [...byId.values()].filter(all =>
    all.every(({ job, state }) => isPlain(job) && (state === 'dead' || state === 'completed')),
  )
  const { dead = [], completed = [] } = Object.groupBy(chance.shuffled(free), all => all[0]!.state)
  return [...dead, ...completed].map(all => all[0]!.job)
}

/** As a nightly run does. The ids pass between children and jobs without a parent, in both directions. */
async function useIdsAgain(stage: Stage, chance: Chance, call: string): Promise<void> {
  const { drafts } = stage
  for (let round = 0; round < ROUNDS; round++) {
    await stage.catchUp()
    await stage.standStill()
    const earlier = withFreeIds(stage, chance)
    const withUsedId = (draft: Draft): Draft => {
      const old = earlier.shift()
      if (old === undefined) return draft
      Object.assign(old, { isIdShared: true })
      const { queue, id } = old
      // A call by a shared id may mean either job, so no flow hangs on one.
      drafts.scripts.set(draft.job.name, { ...drafts.scripts.get(draft.job.name)!, grows: 0 })
      return { ...draft, job: { ...draft.job, queue, id, isIdChosen: true, isIdShared: true } }
    }
    const frame = { queue: 'main', way: 'dmq-queue' } as const
    const flow = drafts.draw(chance, { ...frame, fanOut: [chance.between(3, 6)], isLeaf: true })
    if (chance.happens(0.3))
      await sendEach(stage, chance, 'Queue.send', [
        withUsedId(drafts.draw(chance, { ...frame, isBare: true })),
      ])
    await sendEach(stage, chance, call, [{ ...flow, children: flow.children.map(withUsedId) }])
    await stage.standStill()
  }
}

export const OVERLAPS: Steps = {
  'calls meet handlers that run': { weight: ({ room }) => room === null && 5, run: meetHandlers },
  'Queue.send with children whose ids other jobs have had': {
    weight: world => hasOwnSender(world) && world.has.flows && world.room === null && 5,
    run: useIdsAgain,
  },
  // A command takes so long to start that the sends would be over before it has selected its jobs.
  'Queue.purge while ids are sent again': whileIdsComeAgain('remove', async ({ scene }) => ({
    count: await scene.queue('main').purge({ state: 'dead' }),
  })),
  'dmq queue redrive while ids are sent again': whileIdsComeAgain('retry', stage => redrive(stage, 'main')),
  'the dead letters are deleted': {
    weight: world => world.has.failures && !world.has.records && 3,
    async run(stage, chance, call) {
      // Else few jobs have died by then.
      await stage.catchUp()
      await stage.act(chance, () => [
        { call, queue: 'main', effect: 'none', scope: {} },
        async () => {
          await stage.scene.dmq('topic', 'delete', 'dlq.main', '--yes')
          await stage.scene.connection('admin', 'setup').createQueue('main')
          return {}
        },
      ])
    },
  },
}
