import { type Mutation, mutation } from './mutation.ts'

/** Bugs in which disk is which. */
export const IDENTITY_BUGS: readonly Mutation[] = [
  mutation(
    'an empty disk joins under a recorded id',
    'T17',
    'src/metadata-node/raft/admission.ts',
    'if (toUuid === core.options.uuid) {\n    core.adoptCluster(clusterId)',
    'if (toUuid !== null) {\n    core.adoptCluster(clusterId)',
  ),
  {
    id: 'a wiped node founds a second cluster',
    bugClass: 'T17',
    edits: [
      {
        file: 'src/metadata-node/raft/founding.ts',
        find: 'if (objection !== null) {',
        replace: 'if (objection !== null && answer.empty) {',
      },
      {
        file: 'src/metadata-node/raft/founding.ts',
        find: 'if (answer.recordedUuid !== null && answer.recordedUuid !== core.options.uuid) {',
        replace: 'if (answer.recordedUuid === core.options.uuid) {',
      },
    ],
  },
]
