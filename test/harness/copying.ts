import assert from 'node:assert/strict'
import { ClusterTarget } from '../../src/clients/copy/cluster-target.ts'
import { KafkaClient } from '../../src/clients/copy/kafka/client.ts'
import { KafkaSource } from '../../src/clients/copy/kafka/kafka-source.ts'
import { NO_LOGIN } from '../../src/clients/copy/kafka/login-settings.ts'
import { type Address, dialForeign } from '../../src/shared/io/foreign-socket.ts'
import { HttpClient } from '../../src/shared/io/http-client.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { lastOffsetOf } from '../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { PIECES, piecesBytes } from '../../src/shared/protocol/rest/copy-schemas.ts'
import { dmq, type Run, runCommand, spawnDmq } from './cli.ts'
import { ask } from './http.ts'
import { until } from './until.ts'

const TIMEOUT_MS = 120_000

export function sourceAt(address: Address): KafkaSource {
  const parts = { dial: dialForeign, clock: nodeClock, login: NO_LOGIN, timeoutMs: TIMEOUT_MS }
  return new KafkaSource(new KafkaClient([address], parts))
}

export function targetAt(url: string): ClusterTarget {
  return new ClusterTarget([url], new HttpClient(), TIMEOUT_MS)
}

/** The parts of `line` have no blanks. */
const argsOf = (line: string): string[] => ['copy', '--timeout', '2m', ...line.split(' ')]

/** Starts `dmq copy` as a process. */
export function startCopy(line: string, env: NodeJS.ProcessEnv = {}) {
  const child = spawnDmq(argsOf(line), env)
  return { child, ended: child.ended }
}

export function runCopy(line: string, env: NodeJS.ProcessEnv = {}): Promise<Run> {
  return runCommand(argsOf(line), { env })
}

export async function copy(line: string, env?: NodeJS.ProcessEnv): Promise<string> {
  const { code, out, err } = await runCopy(line, env)
  assert.equal(code, 0, err)
  return out + err
}

/** Returns the one line with which it fails. */
export async function refusedCopy(line: string, env?: NodeJS.ProcessEnv): Promise<string> {
  const { code, out, err } = await runCopy(line, env)
  assert.equal(code, 1, out + err)
  return err.trimEnd().split('\n').at(-1)!
}

/** Makes a topic whose first partition holds exactly these batches, from offset 0 on. Their offsets are written here. */
export async function topicOfBatches(
  restUrl: string,
  topicName: string,
  batches: readonly Buffer[],
): Promise<void> {
  const topic = { topicName, numPartitions: 1, replicationFactor: 1, config: { 'dmq.copy.of': 'test' } }
  const { leader } = (await ask('POST', `${restUrl}/api/v1/metadata/topics`, topic)).body.partitions[0]
  const { host, port } = (await ask('GET', `${restUrl}/api/v1/metadata/brokers/${leader}`)).body
  let next = 0
  for (const batch of batches) {
    batch.writeBigInt64BE(BigInt(next))
    next = lastOffsetOf(batch) + 1
  }
  const request = {
    method: 'POST',
    headers: { 'content-type': PIECES },
    body: piecesBytes([{ partition: 0, at: 0, start: 0, batches }]),
  }
  await until('the batches are taken', async () =>
    (
      await (await fetch(`http://${host}:${port}/api/v1/storage/copies/${topicName}?of=test`, request)).text()
    ).includes(`"end":${next}`),
  )
  await dmq([restUrl], 'topic', 'promote', topicName)
}

export function batchOfValues(...values: string[]): Buffer {
  return batchWith(
    values.map(value => ({ key: null, value: Buffer.from(value) })),
    { timestamp: Date.now() },
  )
}
