import { NO_HINTS } from './commit.ts'
import { RAFT, REPLICATION } from './files.ts'
import { type Mutation, mutation } from './mutation.ts'

/** Bugs in what followers hold, and in what the leader believes that they hold. */
export const REPLICATION_BUGS: readonly Mutation[] = [
  mutation(
    'a short append cuts what follows it',
    'T6',
    REPLICATION,
    'if (missing >= 0) appendFrom(core, append.entries.slice(missing))',
    `if (missing >= 0) appendFrom(core, append.entries.slice(missing))
  else {
    const end = append.prev.index + append.entries.length
    if (end >= core.commit && end < core.log.lastIndex) core.truncate(end + 1)
  }`,
  ),
  {
    id: 'a follower acknowledges beyond the end of the append',
    bugClass: 'T7',
    edits: [
      NO_HINTS,
      {
        file: REPLICATION,
        find: "{ type: 'appendReply', term, session, success: true, matched }",
        replace: "{ type: 'appendReply', term, session, success: true, matched: core.log.lastIndex }",
      },
    ],
  },
  mutation(
    'the hint of a rejection counts as a match',
    'T8',
    REPLICATION,
    'progress.rejected(reply.rejected, retry.index, core.now)',
    'progress.rejected(reply.rejected, retry.index, core.now)\n    progress.matched(retry.index, core.now)',
  ),
  {
    id: 'replies of earlier terms count',
    bugClass: 'T16',
    // Shows only if a minority of two has acknowledged what the others never saw.
    nodes: 5,
    edits: [
      {
        file: RAFT,
        find: '      if (message.term < core.term) return\n      return receiveFromFollower',
        replace: '      return receiveFromFollower',
      },
      {
        file: 'src/metadata-node/raft/followers.ts',
        find: 'one.id === id && one.session === session',
        replace: 'one.id === id && session >= 0',
      },
    ],
  },
  mutation(
    'an acknowledgement leaves before the entries are on disk',
    'T28',
    REPLICATION,
    "core.answerDurably(envelope, { type: 'appendReply', term, session, success: true, matched })",
    "core.answerInTerm(envelope, { type: 'appendReply', term, session, success: true, matched })",
  ),
]
