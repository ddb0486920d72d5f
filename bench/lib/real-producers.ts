import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { installKafka, runKafka } from '../../test/harness/apache-kafka/kafka.ts'
import { orders } from '../../test/harness/kafka/light-producer.ts'
import type { Target } from './kafka-targets.ts'

const RECORD_BYTES = 1_000
/** More than a batch holds, so that no codec meets a record twice. */
const DISTINCT_RECORDS = 10_000
const SETTINGS = ['acks=all', 'enable.idempotence=true', 'compression.type=lz4']

/** Writes so many records of 1 KB, with the defaults of its client and {@link SETTINGS}. Resolves with the seconds that this took. */
export type RealProducer = (target: Target, records: number) => Promise<number>

/** Returns the path of a file with a record in each line. It is removed with the data of the targets. */
function recordsFile({ folder }: Target, records: number): string {
  const path = join(dirname(folder), `records-${records}`)
  if (existsSync(path)) return path
  const lines = Array.from({ length: DISTINCT_RECORDS }, () => `${orders(RECORD_BYTES)}\n`)
  for (let left = records; left > 0; left -= DISTINCT_RECORDS)
    writeFileSync(path, lines.slice(0, left).join(''), { flag: 'a' })
  return path
}

const withLibrdkafka: RealProducer = async (target, records) => {
  const place = ['-b', `127.0.0.1:${target.port}`, '-t', target.topic, '-l', recordsFile(target, records)]
  const began = performance.now()
  await promisify(execFile)('kcat', ['-P', ...SETTINGS.flatMap(setting => ['-X', setting]), ...place])
  return (performance.now() - began) / 1_000
}

const withJava: RealProducer = async (target, records) => {
  installKafka()
  const output = await runKafka('org.apache.kafka.tools.ProducerPerformance', [
    ...['--topic', target.topic, '--num-records', `${records}`, '--throughput', '-1'],
    ...['--payload-file', recordsFile(target, DISTINCT_RECORDS)],
    ...['--bootstrap-server', `127.0.0.1:${target.port}`, '--command-property', ...SETTINGS],
  ])
  // Its own figure leaves out the start of the JVM.
  const [, sent, rate] = [...output.matchAll(/^(\d+) records sent, ([\d.]+) records\/sec/gm)].at(-1) ?? []
  if (Number(sent) !== records)
    throw new Error(`Kafka's producer has not sent ${records} records:\n${output}`)
  return records / Number(rate)
}

/** By the titles of their tables. */
export const REAL_PRODUCERS: Readonly<Record<string, RealProducer>> = {
  'librdkafka with lz4': withLibrdkafka,
  "Kafka's producer with lz4": withJava,
}
