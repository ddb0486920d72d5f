import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { after, before, describe, test } from 'node:test'
import type { Cluster } from '../harness/cluster.ts'
import { kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

const TLS_HELLO = Buffer.from('160301020001000001fc0303', 'hex')
/** A request without a client id and a body. */
function request(key: number, version: number): Buffer {
  return Buffer.from([0, 0, 0, 10, key >> 8, key & 255, 0, version, 0, 0, 0, 1, 255, 255])
}

describe('a node that closes a connection says whose, and why', () => {
  let cluster: Cluster
  let port: number
  before(async () => {
    cluster = await startKafkaCluster()
    port = await kafkaPort(cluster)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  async function send(to: number, bytes: Buffer): Promise<void> {
    const socket = connect(to, 'localhost')
      .on('error', () => {})
      .resume()
    socket.write(bytes)
    await once(socket, 'close').catch(() => {})
  }
  const linesOf = (node: NodeProcess, reason: string) =>
    node.logged('connection.closed').filter(line => line.reason === reason)
  const lineOf = (node: NodeProcess, reason: string) =>
    until(`${reason} is logged`, async () => linesOf(node, reason)[0])

  for (const [reason, bytes, text] of [
    ['tls', TLS_HELLO, /begins TLS.*PLAINTEXT/],
    ['wrong_protocol', Buffer.from('GET / HTTP/1.1\r\n\r\n'), /HTTP/],
    ['too_large', Buffer.from('0c800000', 'hex'), /209715200.*104857600/],
    ['unknown_api', request(999, 0), /999/],
    ['unknown_version', request(3, 99), /Metadata.*99.*13|99.*Metadata.*13/],
    ['malformed', request(0, 3), /Produce/],
  ] as const)
    test(reason, async () => {
      await send(port, bytes)
      const line = await lineOf(cluster.storage[0]!, reason)
      assert.match(line.msg, text)
      assert.match(line.host, /127\.0\.0\.1|::1/)
    })

  test("Kafka's bytes at a REST port: each is counted, and a run of them gets few lines", async () => {
    const [node] = cluster.metadata as [NodeProcess]
    await Promise.all(Array.from({ length: 50 }, () => send(node.entry.port, request(18, 0))))
    assert.match((await lineOf(node, 'wrong_protocol')).msg, /Kafka/)
    const metrics = await (await fetch(`${node.url}/metrics`)).text()
    assert.match(metrics, /^dmq_connections_closed_total\{reason="wrong_protocol"\} 50$/m)
    assert.ok(linesOf(node, 'wrong_protocol').length < 10)
  })
})
