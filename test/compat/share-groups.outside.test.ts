import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { runKafka } from '../harness/apache-kafka/kafka.ts'
import { CLIENTS, ForeignClient } from '../harness/foreign-client.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { until } from '../harness/until.ts'
import { QueueScene } from '../queues/queue-scene.ts'

const SHARING = CLIENTS.filter(({ hasShareGroups }) => hasShareGroups)
/** Each client stops when it has accepted so many, so a fast one leaves enough for the slow ones. */
const EACH = 10
const JOBS = 100

describe(
  'share groups with foreign clients and tools',
  unlessInstalled([APACHE_KAFKA, ...SHARING].find(one => !one.isInstalled()) ?? APACHE_KAFKA),
  () => {
    let cluster: InnerCluster
    let queues: QueueScene
    let servers: string

    before(async () => {
      process.env.JDK_JAVA_OPTIONS = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
      cluster = await InnerCluster.start(3)
      queues = new QueueScene(cluster)
      servers = cluster.kafkaPorts.map(port => `localhost:${port}`).join()
    })
    after(() => cluster?.[Symbol.asyncDispose]())

    async function fill(name: string, count: number): Promise<string[]> {
      await queues.createOnTopic({ name, partitions: 1, attempts: 1_000, backoff: 'off' })
      const values = Array.from({ length: count }, (_, i) => `${i}`)
      // librdkafka takes whole batches.
      for (const value of values) await queues.send(name, [value])
      return values
    }

    test('Java, franz-go, librdkafka and HTTP share one partition, and each record is accepted once', async t => {
      const values = await fill('jobs', JOBS)
      const held = await queues.take('jobs', EACH)
      const clients = SHARING.map(spec => new ForeignClient(spec, servers))
      t.after(() => {
        for (const client of clients) client.kill()
      })
      const work = { topic: 'jobs', group: 'jobs', count: EACH }
      const accepted: string[] = (await Promise.all(clients.map(client => client.call('work', work)))).flat()

      const rest = await queues.take('jobs', JOBS - accepted.length - held.length)
      const overHttp = [...held, ...rest]
      assert.deepEqual(
        await queues.acknowledge('jobs', { accept: overHttp.map(({ receipt }) => receipt) }),
        [],
      )
      assert.deepEqual([...accepted, ...overHttp.map(({ value }) => value)].sort(), values.sort())
      assert.deepEqual([await queues.jobs('jobs'), (await queues.describe('jobs')).dead], [[], 0])
    })

    test('kafka-share-groups lists, describes, resets and deletes, and the console consumer reads', async () => {
      const tool = (name: string, ...args: string[]): Promise<string> =>
        runKafka(`org.apache.kafka.tools.consumer.${name}`, ['--bootstrap-server', servers, ...args])
      const groups = (...args: string[]): Promise<string> => tool('group.ShareGroupCommand', ...args)
      const [group, topic] = [
        ['--group', 'tools'],
        ['--topic', 'tools'],
      ]
      await fill('tools', 5)

      assert.match(
        await groups('--reset-offsets', ...group, ...topic, '--to-offset', '2', '--execute'),
        /tools\s+tools\s+0\s+2/,
      )
      assert.match(await groups('--describe', ...group), /START-OFFSET\s+LAG\s+tools\s+tools\s+0\s+2\s+3/)
      assert.equal(await tool('ConsoleShareConsumer', ...group, ...topic, '--max-messages', '3'), '2\n3\n4\n')
      await until('the consumer has left', async () =>
        /^tools\s+Empty/m.test(await groups('--list', '--state')),
      )
      assert.match(await groups('--describe', ...group), /tools\s+tools\s+0\s+5\s+0/)
      assert.match(await groups('--delete-offsets', ...group, ...topic), /tools\s+Successful/)
      assert.match(await groups('--delete', ...group), /successful/)
      assert.equal((await cluster.read('/queues/tools')).status, 404)
    })
  },
)
