import { onCluster, onTopic } from 'dmq-wire/security/acl'
import { offsetForLeaderEpoch } from '../../../shared/protocol/kafka/apis/offset-for-leader-epoch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { type Guard, guardItems } from '../rights.ts'

const guard: Guard<typeof offsetForLeaderEpoch> = (request, guarding) => {
  if (guarding.access.isGranted(onCluster('CLUSTER_ACTION'))) return guarding.handle(request)
  return guardItems(request, guarding, {
    each: 'topics',
    need: ({ name }) => onTopic('DESCRIBE', name),
    answeredIn: 'topics',
  })
}

export const handleOffsetForLeaderEpoch = handler(offsetForLeaderEpoch, guard, ({ broker }, { topics }) => ({
  throttleTimeMs: 0,
  topics: topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partition, currentLeaderEpoch, leaderEpoch }) => {
      const led = broker.led(broker.clusterView.image.topic(name), partition, currentLeaderEpoch)
      if ('refused' in led) return { partition, errorCode: codeOf(led), leaderEpoch: -1, endOffset: -1 }
      const isKnown = leaderEpoch >= 0 && leaderEpoch <= led.partition.leaderEpoch
      // In a log without records, every epoch ends where the log does.
      const found = isKnown
        ? (led.hosted.endOfEpoch(leaderEpoch) ?? { epoch: leaderEpoch, end: led.hosted.end })
        : null
      return {
        partition,
        errorCode: KAFKA_ERRORS.NONE,
        leaderEpoch: found?.epoch ?? -1,
        endOffset: found?.end ?? -1,
      }
    }),
  })),
}))
