// Calls that overlap, ids that come again, and parts of a queue that are deleted under it.

import type { Report } from '../history.ts'
import { redrive } from './changes.ts'
import type { Deed, Draft } from './drafts.ts'
import { sendEach } from './sends.ts'
import type { Stage } from './stage.ts'
import type { Step, Steps } from './step.ts'
import { hasOwnSender } from './step.ts'

const IDS = 60
const SENDERS = 4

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

export const OVERLAPS: Steps = {
  'dmq job remove while ids are sent again': whileIdsComeAgain('remove', ({ scene }) =>
    scene
      .dmq('job', 'remove', 'main', '--state', 'dead', '--search', 'lot', '--yes')
      .then(({ changed }) => ({ count: changed })),
  ),
  'dmq queue redrive while ids are sent again': whileIdsComeAgain('retry', stage => redrive(stage, 'main')),
  'the dead letters are deleted': {
    weight: world => world.has.failures && !world.has.records && 0.7,
    run: (stage, chance, call) =>
      stage.act(chance, () => [
        { call, queue: 'main', effect: 'none', scope: {} },
        async () => {
          await stage.scene.dmq('topic', 'delete', 'dlq.main', '--yes')
          await stage.scene.connection('admin', 'setup').createQueue('main')
          return {}
        },
      ]),
  },
}
