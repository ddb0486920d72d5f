// What a recovery and a clone change in the metadata, before their first voter starts.

import { beforeItsLevel, type Command } from '../../shared/metadata/command.ts'
import { CLONES_KEEP_THEIR_TIERS, levelOf } from '../../shared/metadata/features.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { hasTiers } from '../../shared/metadata/tier-config.ts'
import { forgetBrokers } from './forget-brokers.ts'

/** `goesForward`: tiered partitions go on where the bucket ends. */
export type Cloning = { readonly clusterId: string; readonly goesForward: boolean }

/** More epochs than any partition has had since the copy that the metadata is recovered from. */
const EPOCHS_LEFT_OUT = 1_000_000
/** Leader epochs have 32 bits. As seconds since then, they last until 2088. */
const FIRST_SECOND = Date.UTC(2020) / 1_000

/** Each command must be applied before the next is taken. `time`: epoch milliseconds. */
export function* recoveryCommands(
  image: Image,
  clusterId: string,
  clone: Cloning | undefined,
  time: number,
): Generator<Command> {
  if (clone !== undefined) {
    yield* forgetBrokers(image, time)
    // No older level can keep the tiers of a snapshot. All nodes of a clone begin with this release, so none has to be asked.
    if (hasTiers(image))
      yield { type: 'UpdateFeaturesCommand', time, levels: atLeast(image, CLONES_KEEP_THEIR_TIERS) }
    const cloned = { type: 'ChangeTiersCommand', time, formerId: clusterId } as const
    yield* firstAllowed(image, [{ ...cloned, goesForward: clone.goesForward }, cloned])
  }
  // The first new epoch is the time, in seconds: also if the same backup is put back twice, no epoch is given out twice.
  const firstEpoch = Math.max(0, Math.floor(time / 1_000) - FIRST_SECOND)
  yield* firstAllowed(image, [
    ...(clone ? [{ type: 'RaiseLeaderEpochsCommand', time, firstEpoch, allWait: true } as const] : []),
    { type: 'RaiseLeaderEpochsCommand', time, firstEpoch },
    { type: 'RaiseLeaderEpochsCommand', time, leap: EPOCHS_LEFT_OUT },
  ])
}

function atLeast({ cluster }: Image, level: number): Record<string, number> {
  return { 'metadata.version': Math.max(level, levelOf(cluster)) }
}

/** Returns the best form of a command that all releases in the cluster know, if there is one. */
function firstAllowed(image: Image, forms: readonly Command[]): Command[] {
  return forms.filter(form => beforeItsLevel(image, form) === null).slice(0, 1)
}
