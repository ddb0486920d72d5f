import type { Chance } from '../../harness/chance.ts'
import type { World } from '../world.ts'
import type { Stage } from './stage.ts'

export type Step = {
  /** How often it is drawn, beside the others. 0 or false: never in this world. */
  readonly weight: (world: World) => number | false
  readonly run: (stage: Stage, chance: Chance, call: string) => Promise<unknown>
}

/** By the command or call that each makes. A step that makes several has their names with ` + ` between them. */
export type Steps = Readonly<Record<string, Step>>

export function hasBullmq({ senders }: World): boolean {
  return senders.includes('bullmq')
}

export function hasOwnSender({ senders }: World): boolean {
  return senders.includes('dmq-queue')
}
