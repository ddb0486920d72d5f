import { type Mutation, mutation } from './mutation.ts'

const NEWCOMERS = 'src/metadata-node/raft/newcomers.ts'
const FOUNDING = 'src/metadata-node/raft/founding.ts'

/** Bugs in how voters join by themselves. */
export const JOINS_BUGS: readonly Mutation[] = [
  mutation(
    'a disk is replaced though it was heard lately',
    'JOIN',
    NEWCOMERS,
    'progress.seenAt = now',
    'void now',
  ),
  mutation(
    'a node at another address replaces a voter',
    'JOIN',
    NEWCOMERS,
    'request.ticket === newcomer.ticket',
    'true',
  ),
  mutation(
    'a removed voter returns with an empty disk',
    'JOIN',
    NEWCOMERS,
    'wasVoter || configuration!.removed?.includes(id)',
    'wasVoter',
  ),
  mutation(
    'what the new disk acknowledges counts for the old one',
    'JOIN',
    'src/metadata-node/raft/replication.ts',
    '(progress.of(id, uuid)?.match ?? 0)',
    'Math.max(0, ...[...progress].filter(one => one.id === id).map(one => one.match))',
  ),
  mutation(
    'a machine that holds records founds a cluster',
    'JOIN',
    FOUNDING,
    'core.options.heldClusterId !== undefined || core.now',
    'core.now',
  ),
].map(bug => ({ ...bug, scenario: 'joins' }))
