import { bool, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const partition = struct({ partitionIndex: i32, partitionSize: i64, offsetLag: i64, isFutureKey: bool })

/** Tells how much disk the replicas of one broker take. */
export const describeLogDirs = api({
  key: 35,
  name: 'DescribeLogDirs',
  versions: [1, 5],
  flexible: 2,
  request: { topics: list(struct({ topic: text, partitions: list(i32) })).nullable() },
  response: {
    throttleTimeMs: i32,
    errorCode: i16.since(3),
    results: list(
      struct({
        errorCode: i16,
        logDir: text,
        topics: list(struct({ name: text, partitions: list(partition) })),
        totalBytes: i64.since(4).or(-1),
        usableBytes: i64.since(4).or(-1),
        isCordoned: bool.since(5).omissible(),
      }),
    ),
  },
})
