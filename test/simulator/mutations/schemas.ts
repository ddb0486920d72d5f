import { foundByTest, type Mutation } from './mutation.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  return {
    id,
    bugClass: 'SCHEMAS',
    edits: [{ file: `src/storage-node/registry/${file}`, find, replace }],
    brokers: 4,
    scenario: 'schemas',
  }
}

/** Bugs of the schema registry. */
export const SCHEMAS_BUGS: readonly Mutation[] = [
  mutation(
    'a leader answers reads without asking its replicas',
    'leader-log.ts',
    'if (confirms) await this.#confirm()',
    'if (confirms) this.led()',
  ),
  foundByTest(
    'test/unit/storage-node/registry/log.test.ts',
    mutation(
      'a change is appended behind one that is not committed yet',
      'leader-log.ts',
      'hosted.end !== offset',
      'false',
    ),
  ),
  foundByTest(
    'test/unit/storage-node/registry/log.test.ts',
    mutation(
      'a node does not read anew when it has missed tombstones',
      'follower.ts',
      'page.deleteHorizon > Math.max(offset, copy.deleteHorizon)',
      'false',
    ),
  ),
  foundByTest(
    'test/schemas/moving.cluster.test.ts',
    mutation(
      'the highest id is forgotten with its schema',
      'changes.ts',
      'highestId: subjects.highestId',
      'highestId: 0',
    ),
  ),
]
