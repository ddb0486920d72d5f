import { onCluster } from 'dmq-wire/security/acl'
import { describeLogDirs } from '../../../shared/protocol/kafka/apis/describe-log-dirs.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { handler } from '../handler.ts'

export const handleDescribeLogDirs = handler(
  describeLogDirs,
  onCluster('DESCRIBE'),
  ({ broker, disk }, request) => {
    const { image } = broker.clusterView
    const wanted = request.topics && new Map(request.topics.map(each => [each.topic, each.partitions]))
    const named = [...broker.replicas].flatMap(hosted => {
      const name = image.topicById(hosted.topicId)?.name
      const isWanted = name !== undefined && (wanted === null || wanted.get(name)?.includes(hosted.id))
      return isWanted ? [{ name, hosted }] : []
    })
    const topics = Array.from(
      Map.groupBy(named, ({ name }) => name),
      ([name, some]) => ({
        name,
        partitions: some.map(({ hosted }) => partitionOf(hosted)),
      }),
    )

    const { diskBytesTotal, diskBytesFree } = disk.space()
    const space = { totalBytes: diskBytesTotal, usableBytes: diskBytesFree }
    return {
      throttleTimeMs: 0,
      errorCode: KAFKA_ERRORS.NONE,
      results: [{ errorCode: KAFKA_ERRORS.NONE, logDir: disk.folder, topics, ...space }],
    }
  },
)

function partitionOf({ id, bytes, end, highWatermark }: LocalPartition) {
  return {
    partitionIndex: id,
    partitionSize: bytes,
    offsetLag: Math.max(0, highWatermark - end),
    isFutureKey: false,
  }
}
