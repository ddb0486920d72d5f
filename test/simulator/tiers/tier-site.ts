import type { TierSite } from '../brokers/broker-process.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { VirtualBucket } from './virtual-bucket.ts'

/** Gives storage nodes this bucket, and traces their events. */
export function tierSiteOf({ coverage, trace }: BrokerRun, bucket: VirtualBucket): TierSite {
  return {
    deletes: () => {},
    bucketOf: clock => bucket.clientOf(clock),
    eventsOf(brokerId) {
      const note = (what: string, counter?: 'logsResumed' | 'tiersAdopted') => (event: object) => {
        if (counter !== undefined) coverage.add(counter)
        trace.note(brokerId, what, () => JSON.stringify(event))
      }
      return {
        failed: note('tier fails'),
        sweepFailed: note('tier sweep fails'),
        unknown: note('tier unknown'),
        lost: note('tier lost'),
        newer: note('tier newer'),
        replaced: note('replaces'),
        adopted: note('adopts', 'tiersAdopted'),
        resumed: note('resumes', 'logsResumed'),
      }
    },
  }
}
