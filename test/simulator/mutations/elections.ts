import { CORE, ELECTION } from './files.ts'
import { type Mutation, mutation } from './mutation.ts'

/** Bugs in who may lead. */
export const ELECTIONS_BUGS: readonly Mutation[] = [
  mutation(
    'the vote leaves before it is on disk',
    'T2',
    ELECTION,
    'else core.answerDurably(envelope, reply)',
    'else core.send(envelope.from, reply, envelope.via, envelope.fromUuid)',
  ),
  mutation(
    'a candidate counts its own vote before it is on disk',
    'T2',
    ELECTION,
    `core.whenDurable(() => {
    if (core.role === role && core.term === term) countVote(core, options.uuid, true)
  })`,
    'if (core.role === role && core.term === term) countVote(core, options.uuid, true)',
  ),
  mutation(
    'stepping down within a term clears the vote',
    'T3',
    CORE,
    'if (term > this.term) {\n      this.term = term\n      this.votedFor = null',
    'if (term >= this.term) {\n      this.term = term\n      this.votedFor = null',
  ),
  mutation(
    'late pre-votes count as votes',
    'T3',
    ELECTION,
    "if (role.kind !== 'candidate' || role.preVote !== reply.preVote) return",
    "if (role.kind !== 'candidate') return",
  ),
  mutation(
    'the longer log wins, whatever its last term',
    'T4',
    'src/metadata-node/raft/entry.ts',
    'return a.term !== b.term ? a.term > b.term : a.index >= b.index',
    'return a.index >= b.index',
  ),
  mutation(
    'the later last term wins, whatever the length',
    'T4',
    'src/metadata-node/raft/entry.ts',
    'return a.term !== b.term ? a.term > b.term : a.index >= b.index',
    'return a.term >= b.term',
  ),
]
