import { ANSWERS_BUGS } from './answers.ts'
import { BROKERS_BUGS } from './brokers.ts'
import { CLIENTS_BUGS } from './clients.ts'
import { CLONES_BUGS } from './clones.ts'
import { COMMIT_BUGS } from './commit.ts'
import { COPIES_BUGS } from './copies.ts'
import { DURABILITY_BUGS } from './durability.ts'
import { ELECTIONS_BUGS } from './elections.ts'
import { FLOWS_BUGS } from './flows.ts'
import { IDENTITY_BUGS } from './identity.ts'
import { JOINS_BUGS } from './joins.ts'
import { KEYS_BUGS } from './keys.ts'
import { MEMBERSHIP_BUGS } from './membership.ts'
import type { Mutation } from './mutation.ts'
import { QUEUES_BUGS } from './queues.ts'
import { READS_BUGS } from './reads.ts'
import { RECOVERY_BUGS } from './recovery.ts'
import { REPLICATION_BUGS } from './replication.ts'
import { RESTORE_BUGS } from './restores.ts'
import { SCHEMAS_BUGS } from './schemas.ts'
import { SHARES_BUGS } from './shares.ts'
import { SNAPSHOTS_BUGS } from './snapshots.ts'
import { STEPS_BUGS } from './steps.ts'
import { SUBSCRIPTIONS_BUGS } from './subscriptions.ts'
import { TIERS_BUGS } from './tiers.ts'

/**
 * All planted bugs. Each breaks a rule of safety: it loses, doubles or falsifies something. The simulator must catch each within a bounded number of seeds, or else the test that the bug names must:
 * otherwise nothing would catch the real one either.
 */
export const MUTATIONS: readonly Mutation[] = [
  ...ELECTIONS_BUGS,
  ...COMMIT_BUGS,
  ...REPLICATION_BUGS,
  ...DURABILITY_BUGS,
  ...RECOVERY_BUGS,
  ...ANSWERS_BUGS,
  ...READS_BUGS,
  ...SNAPSHOTS_BUGS,
  ...IDENTITY_BUGS,
  ...MEMBERSHIP_BUGS,
  ...JOINS_BUGS,
  ...BROKERS_BUGS,
  ...CLIENTS_BUGS,
  ...COPIES_BUGS,
  ...SCHEMAS_BUGS,
  ...QUEUES_BUGS,
  ...SHARES_BUGS,
  ...FLOWS_BUGS,
  ...KEYS_BUGS,
  ...SUBSCRIPTIONS_BUGS,
  ...STEPS_BUGS,
  ...CLONES_BUGS,
  ...TIERS_BUGS,
  ...RESTORE_BUGS,
]
