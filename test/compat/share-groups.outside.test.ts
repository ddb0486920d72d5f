import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { runKafka } from '../harness/apache-kafka/kafka.ts'
import { CLIENTS, ForeignClient } from '../harness/foreign-client.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { until } from '../harness/until.ts'
import { createTopic, Member, valuesOf } from '../kafka/share-group.ts'
import { DeliveryScene } from '../queues/delivery-scene.ts'
import { HOUR_MS } from '../queues/queue-scene.ts'

const SHARING = CLIENTS.filter(({ hasShareGroups }) => hasShareGroups)
/** Each client stops when it has accepted so many, so a fast one leaves enough for the slow ones. */
const EACH = 10
const JOBS = 100

describe(
  'share groups with foreign clients and tools',
  unlessInstalled([APACHE_KAFKA, ...SHARING].find(one => !one.isInstalled()) ?? APACHE_KAFKA),
  () => {
    let cluster: InnerCluster
    let scene: DeliveryScene
    let servers: string

    before(async () => {
      process.env.JDK_JAVA_OPTIONS = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
      cluster = await InnerCluster.start(3)
      scene = new DeliveryScene(cluster)
      servers = cluster.kafkaPorts.map(port => `localhost:${port}`).join()
    })
    after(() => cluster?.[Symbol.asyncDispose]())

    async function fill(name: string, count: number): Promise<string[]> {
      await createTopic(scene, name)
      await scene.configure(name, {
        'share.auto.offset.reset': 'earliest',
        'share.delivery.count.limit': '1000',
        'share.record.lock.duration.ms': `${HOUR_MS}`,
      })
      const values = Array.from({ length: count }, (_, i) => `${i}`)
      // librdkafka takes whole batches.
      for (const value of values) await scene.send(name, [value])
      return values
    }

    test('Java, franz-go, librdkafka and a raw client share one partition, and each record is accepted once', async t => {
      const values = await fill('jobs', JOBS)
      const member = await Member.join(t, scene, 'jobs')
      const held = await member.take(EACH)
      const clients = SHARING.map(spec => new ForeignClient(spec, servers))
      t.after(() => {
        for (const client of clients) client.kill()
      })
      const work = { topic: 'jobs', group: 'jobs', count: EACH }
      const accepted: string[] = (await Promise.all(clients.map(client => client.call('work', work)))).flat()

      await member.acknowledge('accept', held)
      const rest = await member.run(JOBS - accepted.length - held.length)
      assert.deepEqual([...accepted, ...valuesOf(held), ...rest].sort(), values.sort())
      await member.reachesLag(0)
    })

    test('kafka-share-groups lists, describes, resets and deletes, and the console consumer reads', async t => {
      const tool = (name: string, ...args: string[]): Promise<string> =>
        runKafka(`org.apache.kafka.tools.consumer.${name}`, ['--bootstrap-server', servers, ...args])
      const groups = (...args: string[]): Promise<string> => tool('group.ShareGroupCommand', ...args)
      const [group, topic] = [
        ['--group', 'tools'],
        ['--topic', 'tools'],
      ]
      await fill('tools', 5)
      await (await Member.join(t, scene, 'tools')).leave()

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
      assert.equal((await cluster.read('/consumer-groups/tools')).status, 404)
    })
  },
)
