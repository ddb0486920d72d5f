import { type Mutation, mutation } from './mutation.ts'

const BROKERS = 'src/metadata-node/controller/brokers'
const VERDICT = `${BROKERS}/recovery-verdict.ts`

/** Bugs by which a restore takes a short disk's word for what exists. */
export const RESTORE_BUGS: readonly Mutation[] = [
  mutation(
    'a clone cuts the tier back to the log of its first leader',
    'TIER',
    'src/storage-node/broker/tiers/tier-leader.ts',
    'this.#commit(row, { ...row, inherited: inheritedIn(row, formerIds) })',
    `this.#commit(row, { ...row, inherited: inheritedIn(row, formerIds), ...(!agrees(this.#hosted, row) && {
      end: Math.min(row.end, this.#hosted.localStart),
      start: Math.min(row.start, this.#hosted.localStart),
      lastEpoch: this.#hosted.epochAt(Math.min(row.end, this.#hosted.localStart) - 1) ?? -1,
    }) })`,
  ),
  mutation(
    'a clone does not wait for a volume that is not mounted',
    'TIER',
    VERDICT,
    'silent.length + blank.length > 0',
    'silent.length > 0',
  ),
  mutation(
    'a clone does not ask for the logs of former replicas',
    'TIER',
    `${BROKERS}/log-reports.ts`,
    '...(other && { kept: other })',
    '',
  ),
  mutation(
    'a clone goes on without the records of a deleted log, and does not say so',
    'TIER',
    VERDICT,
    'if (lacking !== null) {',
    'if (lacking === undefined) {',
  ),
].map(bug => ({ ...bug, brokers: 4, scenario: 'tiers' }))
