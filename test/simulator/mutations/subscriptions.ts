import type { Mutation } from './mutation.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  const edits = [{ file: `src/storage-node/jobs/subscription/${file}`, find, replace }]
  return { id: `subscriptions: ${id}`, bugClass: 'JOBS', edits, brokers: 4, scenario: 'subscriptions' }
}

/** Bugs by which an event becomes no job, or two. */
export const SUBSCRIPTIONS_BUGS: readonly Mutation[] = [
  mutation(
    'the cursor is stored one commit after its jobs',
    'stored-cursor.ts',
    "transaction.setRow('cursor', '', cursor, ROW)",
    "transaction.setRow('cursor', '', this.#cursor ?? cursor, ROW)",
  ),
  mutation(
    'the cursor stays where it is when its topic is cut',
    'topic-side.ts',
    "if (cutAt < readTo) return at('cut', cutAt)",
    'if (hosted.end < offset) return UNKNOWN',
  ),
  mutation(
    'the events of a new topic get the run ids of the old one',
    'cursor.ts',
    'offset < (cursor.reusedBefore[partition] ?? 0)',
    'false',
  ),
  mutation(
    'the span of a parked key is stored without its last event',
    'parking/spans.ts',
    'if (offset > span.last) return null',
    'if (offset >= span.last) return null',
  ),
]
