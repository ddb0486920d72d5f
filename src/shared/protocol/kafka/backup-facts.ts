import type { Deletion } from '../../metadata/deletions.ts'

/**
 * What a backup has to know of a cluster, and Kafka's protocol has no request for. It is the JSON value of a config of all brokers,
 * which DescribeConfigs shows only to who names it. Apache Kafka answers with nothing.
 */
export const BACKUP_FACTS = 'dmq.backup.facts'

export type BackupFacts = {
  /** True: it requires logins, and enforces its ACLs. */
  readonly isSecured: boolean
  readonly deletions: readonly Deletion[]
}
