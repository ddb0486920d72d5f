import * as fc from 'fast-check'
import type { AnyApi, RequestOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import type { Given, Stage } from '../stage.ts'

/** What a cluster is asked to do, as plain data that can be printed and shrunk. */
export type Sequence = { readonly told: unknown; readonly play: (stage: Stage) => Promise<void> }
export type SequenceKind = { readonly name: string; readonly sequences: fc.Arbitrary<Sequence> }

const MOVES_MAX = 30

export function kindOf<Move>(
  name: string,
  move: fc.Arbitrary<Move>,
  play: (stage: Stage, moves: readonly Move[]) => Promise<void>,
): SequenceKind {
  const sequences = fc
    .array(move, { minLength: 1, maxLength: MOVES_MAX, size: 'max' })
    .map(moves => ({ told: moves, play: (stage: Stage) => play(stage, moves) }))
  return { name, sequences }
}

/** Sends a request whose answer is compared, and which the next one does not depend on. */
export type Send = <A extends AnyApi>(
  api: A,
  version: number,
  request: Given<RequestOf<A>>,
) => Promise<unknown>

/** Makes two kinds: one that waits for each answer, and one that sends all its requests first. */
export function waitingAndNot<Move>(
  name: string,
  move: fc.Arbitrary<Move>,
  play: (stage: Stage, moves: readonly Move[], send: Send) => Promise<void>,
): SequenceKind[] {
  return [
    kindOf(name, move, (stage, moves) => play(stage, moves, (...asked) => stage.ask('asked', ...asked))),
    kindOf(`${name}, without waiting`, move, async (stage, moves) => {
      const answers: (() => Promise<unknown>)[] = []
      await play(stage, moves, async (...asked) => answers.push(await stage.begin('asked', ...asked, 'all')))
      for (const answer of answers) await answer()
    }),
  ]
}

/** A move of this name, with these fields. */
export function move<const Name extends string, Fields extends object>(
  name: Name,
  fields: { [K in keyof Fields]: fc.Arbitrary<Fields[K]> },
): fc.Arbitrary<Fields & { do: Name }> {
  return fc.record(fields).map(given => ({ do: name, ...(given as Fields) }))
}

export const often = <T>(arbitrary: fc.Arbitrary<T>, weight = 3) => ({ arbitrary, weight })
/** Mostly 0. */
export const slip = (...others: number[]): fc.Arbitrary<number> =>
  fc.oneof(often(fc.constant(0), 4), fc.constantFrom(...others))
