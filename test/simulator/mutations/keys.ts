import { foundByTest, type Mutation } from './mutation.ts'

function mutation(id: string, find: string, replace: string, file = 'jobs/rules/keys/lane.ts'): Mutation {
  const edits = [{ file: `src/storage-node/${file}`, find, replace }]
  return { id: `keys: ${id}`, bugClass: 'JOBS', edits, brokers: 4, scenario: 'keys' }
}

/** Bugs by which a key exceeds its limits, or starves. */
export const KEYS_BUGS: readonly Mutation[] = [
  mutation('one job too many of a key runs', 'Math.max(0, max - running)', 'Math.max(0, max + 1 - running)'),
  mutation('a rate lets each job begin', 'allowanceOf(rate, lane.allowedAtUs, now) === 0', 'false'),
  mutation(
    'a paused key begins its jobs',
    'if (lane.heldUntil > now)',
    'if (lane.heldUntil > now && lane.heldUntil !== PAUSED)',
  ),
  foundByTest(
    'test/unit/storage-node/jobs/rules/keys.test.ts',
    mutation('the oldest job begins, whatever its key', 'if (isFair) {', 'if (false) {'),
  ),
  mutation(
    'no room is held for the children of another queue',
    'expected.hold(ticket, children)',
    '',
    'jobs/store/keys/key-cap.ts',
  ),
]
