import { DmqError } from 'dmq-wire/base/errors'
import { type Clock, sleep } from '../../../shared/io/clock.ts'
import { inSteps } from '../../../shared/io/in-steps.ts'
import type { Rejection } from '../../../shared/metadata/decision.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { Intent } from '../../controller/proposer.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import { Drafted, type Outcome, outcomeOf, type Some } from './outcome.ts'
import { Play } from './play.ts'

export type Plan = {
  /** Version of the metadata that the plan is about. */
  readonly version: number
  /** Reasons why parts of the plan would not be done. If a whole command would be refused, that is thrown. */
  readonly refused: readonly Rejection[]
  /** Moves that would never end, such as `orders-0`. */
  readonly unfinished: Some<string>
  readonly outcome: Outcome
}

const ATTEMPTS_MAX = 10

/** Makes the commands of a plan. That may take several turns of the event loop. */
type Commands = (image: Image) => readonly Intent[] | Promise<readonly Intent[]>

type Parts = { readonly metadata: MetadataState; readonly clock: Clock }

/**
 * Returns what commands would come to, one after the other. The code that decides them when they are applied decides here,
 * but nothing is written. Moves that they begin are played to their end: every broker that is to hold a replica, and is
 * there, catches up. Everything else goes on between two large commands. The plan must be about one version: if the
 * metadata changed meanwhile, it is made again. Throws OVERLOADED when that happens too often. If a command would be refused
 * as a whole, throws that refusal.
 */
export async function planOf(parts: Parts, commands: Commands): Promise<Plan> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    // Timers run between reading the request, deciding and counting: each takes long with 10,000 partitions.
    await sleep(parts.clock, 0)
    const drafted = new Drafted(parts.metadata.image)
    try {
      const decided = await decideAll(parts, commands, drafted)
      if (decided === null) continue

      await sleep(parts.clock, 0)
      return { ...decided, outcome: await inSteps(outcomeOf(drafted), parts.clock) }
    } finally {
      drafted.release()
    }
  }

  throw new DmqError(
    'OVERLOADED',
    'the metadata changes faster than this plan can be made; try again a little later',
  )
}

/** Decides all commands. Null: the metadata changed meanwhile. */
async function decideAll(
  { metadata, clock }: Parts,
  commandsOn: Commands,
  drafted: Drafted,
): Promise<Omit<Plan, 'outcome'> | null> {
  const { image } = metadata
  const { version } = image
  const isSame = (): boolean => metadata.image === image && image.version === version
  const commands = await commandsOn(image)
  if (!isSame()) return null

  const play = new Play(image, drafted, clock)
  const refused: Rejection[] = []
  for (const intent of commands) {
    await play.pauseBefore(intent)
    if (!isSame()) return null
    const { results = [] } = play.decide(intent)
    refused.push(...results.filter(result => result !== null))
  }
  for (const intent of play.ends()) {
    await play.pauseBefore(intent)
    if (!isSame()) return null
    play.decide(intent)
  }
  return { version, refused, unfinished: play.unfinished() }
}
