import { type Mutation, mutation } from './mutation.ts'

/** Bugs by which a cluster takes a copy of itself for itself. */
export const CLONES_BUGS: readonly Mutation[] = [
  mutation(
    'a storage node obeys the controller of a clone',
    'CLONE',
    'src/storage-node/node/metadata-senders.ts',
    "if (verdict.kind === 'foreign' || verdict.kind === 'replaced')",
    "if ((verdict.kind === 'foreign' || verdict.kind === 'replaced') && sender.id < 0)",
  ),
  mutation(
    'a storage node trusts any controller while its own voters are silent',
    'CLONE',
    'src/storage-node/node/metadata-senders.ts',
    "if (isVouched()) return { kind: 'vouched' }",
    "if (isVouched() || answered.size === 0) return { kind: 'vouched' }",
  ),
  mutation(
    'a leader serves the follower of a clone',
    'CLONE',
    'src/storage-node/broker/broker.ts',
    'if (fault !== null) connection.close(fault)',
    "if (fault === '') connection.close(fault)",
  ),
].map(bug => ({ ...bug, brokers: 4, scenario: 'clones' }))
