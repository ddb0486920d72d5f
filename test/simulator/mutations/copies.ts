import type { Edit, Mutation } from './mutation.ts'

const FINISH = 'src/clients/copy/finish.ts'

function mutation(id: string, ...edits: Edit[]): Mutation {
  return { id, bugClass: 'COPY', edits, brokers: 4, scenario: 'copies' }
}

/** Bugs of `dmq copy` that end with exit code 0. */
export const COPIES_BUGS: readonly Mutation[] = [
  mutation('--finish does not compare the ends of the logs', {
    file: FINISH,
    find: 'isLive ? copied.end !== end : !copied.isWhole',
    replace: '!copied.isWhole',
  }),
  mutation(
    '--finish moves groups only forward, and does not compare them',
    { file: FINISH, find: 'groupCopy.set(groups, true)', replace: 'groupCopy.set(groups, false)' },
    { file: FINISH, find: 'behind: [behind, differing, working]', replace: 'behind: [behind, working]' },
  ),
  mutation('a compacted topic is whole at the end that it had when the run began', {
    file: 'src/clients/copy/partition-copy.ts',
    find: 'this.#hasHoleSinceLook ||= this.isCompacted',
    replace: '',
  }),
]
