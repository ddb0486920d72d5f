import * as fc from 'fast-check'
import { compare, type Difference } from '../compare.ts'
import { playCase } from '../play.ts'
import type { Step } from '../stage.ts'
import { newPrefix } from '../stage.ts'
import type { System } from '../systems.ts'
import { CLASSIC_GROUP_SEQUENCES } from './classic-groups.ts'
import { CONSUMER_GROUP_SEQUENCES } from './consumer-groups.ts'
import { OFFSET_SEQUENCES } from './offsets.ts'
import { IDEMPOTENT_SEQUENCES, RECORD_SEQUENCES } from './records.ts'
import type { Sequence, SequenceKind } from './sequence.ts'
import { SHARE_GROUP_SEQUENCES } from './share-groups.ts'
import { TOPIC_SEQUENCES } from './topics.ts'
import { TRANSACTION_SEQUENCES } from './transactions.ts'

export const SEQUENCE_KINDS: readonly SequenceKind[] = [
  TOPIC_SEQUENCES,
  ...RECORD_SEQUENCES,
  ...IDEMPOTENT_SEQUENCES,
  ...TRANSACTION_SEQUENCES,
  CLASSIC_GROUP_SEQUENCES,
  CONSUMER_GROUP_SEQUENCES,
  SHARE_GROUP_SEQUENCES,
  ...OFFSET_SEQUENCES,
]

/** The shortest sequence that was found to be answered differently. */
export type Counterexample = { readonly moves: unknown; readonly differences: readonly Difference[] }

/** Plays random sequences of one kind on both clusters. Null: all were answered alike. */
export async function trySequences(
  { name, sequences }: SequenceKind,
  systems: { readonly kafka: System; readonly dmq: System },
  runs: { readonly seed: number; readonly numRuns: number },
): Promise<Counterexample | null> {
  let shortest: Counterexample | null = null
  const isAnsweredAlike = async (sequence: Sequence): Promise<boolean> => {
    // The same names, since a group's name decides on the partition of its offsets.
    const prefix = newPrefix()
    const [kafka, answered] = await Promise.all([
      playCase(systems.kafka, sequence, prefix),
      playCase(systems.dmq, sequence, prefix),
    ])
    const differences = (theirs: Step[], ours: Step[]) =>
      compare({ [name]: theirs }, { [name]: ours }).unknown
    const dmq = isOnlyShorter(differences(kafka, answered)) ? await playCase(systems.dmq, sequence) : answered
    const differencesFrom = (steps: Step[]) => differences(steps, dmq)
    const first = differencesFrom(kafka)
    // Kafka acts on some changes after it has answered, so it gets a second try.
    const isChance = first.length > 0 && differencesFrom(await playCase(systems.kafka, sequence)).length === 0
    const unknown = isChance ? [] : first
    // Shrinking goes on from each sequence that fails, so the last of them is the shortest.
    if (unknown.length > 0) shortest = { moves: sequence.told, differences: unknown }
    return unknown.length === 0
  }
  await fc.assert(fc.property(sequences, isAnsweredAlike), runs).catch(error => {
    if (shortest === null) throw error
  })
  return shortest
}

/**
 * A fetch ends with a segment, as in Kafka. Whether later batches have moved there from the journal depends on time. This is the one difference for
 * which DMQ gets a second try.
 */
function isOnlyShorter(found: readonly Difference[]): boolean {
  return (
    found.length > 0 &&
    found.every(({ path, dmq }) => dmq === undefined && /\.records\[[1-9]\d*\]/.test(path))
  )
}
