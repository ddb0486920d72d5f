import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { allowing } from '../../src/shared/security/application-acls.ts'
import { runKafka, spawnKafka } from '../harness/apache-kafka/kafka.ts'
import { CLIENTS, ForeignClient, MECHANISMS } from '../harness/foreign-client.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { logIn, type User } from '../harness/kafka/sasl-client.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'
import { CLIENT_SECRET, startIssuer } from '../security/issuer.ts'

/** So short that Java renews its logins while it works. kafkajs would renew at every request with ten seconds. */
const LIFETIME_MS = 15_000

describe('unmodified clients in a secure cluster', () => {
  let cluster: SecureCluster
  let issuer: Awaited<ReturnType<typeof startIssuer>>
  let app: User
  let folder: string

  before(async () => {
    issuer = await startIssuer(['app'])
    cluster = await SecureCluster.start(1, 3, [
      ...issuer.args,
      '--connections-max-reauth-ms',
      `${LIFETIME_MS}`,
    ])
    app = await cluster.user('app', { produce: ['own-*'], consume: ['own-*'], groups: ['*'] })
    assert.equal((await cluster.dmq(['user', 'allow', 'app', 'issuer'], cluster.admin)).code, 0)
    folder = await cluster.certificates.addClient('app', 1)
    await cluster.topic('foreign')
  })
  after(async () => {
    issuer?.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  for (const spec of CLIENTS)
    for (const mechanism of MECHANISMS.filter(one => one !== 'OAUTHBEARER' || !spec.lacksTokens))
      test(
        `${spec.name} logs in by ${mechanism} with TLS, writes and reads, and sees only its own`,
        unlessInstalled(spec),
        async context => {
          const topic = `own-${spec.name.replaceAll(/\W/g, '')}-${mechanism}`
          await cluster.topic(topic)
          const client = new ForeignClient(
            spec,
            cluster.brokers(mechanism === 'certificate' ? 'SSL' : 'SASL_SSL').join(),
            undefined,
            {
              mechanism,
              ca: cluster.certificates.caFile,
              certificate: join(folder, 'tls.crt'),
              key: join(folder, 'tls.key'),
              username: 'app',
              password: mechanism === 'OAUTHBEARER' ? CLIENT_SECRET : app.password,
              tokenUrl: `${issuer.url}/token`,
              token: await issuer.tokenOf('app'),
            },
          )
          context.after(() => client.kill())
          await client.call('write', {
            topic,
            values: ['a', 'b'],
            codec: 'none',
            acks: 'all',
            idempotent: true,
          })
          assert.deepEqual(await client.call('read', { topic, count: 2 }), ['a', 'b'])
          const topics: string[] = await client.call('topics')
          assert.deepEqual([topics.includes(topic), topics.includes('foreign')], [true, false])
        },
      )

  /** Writes the settings of a Java client, and returns the file. */
  function settingsOf({ username, password, mechanism }: User, more: object = {}): string {
    const settings = {
      'security.protocol': 'SASL_SSL',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': cluster.certificates.caFile,
      'sasl.mechanism': mechanism,
      'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="${username}" password="${password}";`,
      ...more,
    }
    const file = join(cluster.nodes.home, `${username}.properties`)
    writeFileSync(
      file,
      Object.entries(settings)
        .map(entry => entry.join('='))
        .join('\n'),
    )
    return file
  }

  test(
    'kafka-configs makes a user with a quota, and kafka-acls gives, lists and takes its permissions',
    unlessInstalled(APACHE_KAFKA),
    async () => {
      const tool = (name: string, args: string) =>
        runKafka(`org.apache.kafka.tools.${name}`, [
          ...[
            '--bootstrap-server',
            cluster.brokers('SASL_SSL').join(),
            '--command-config',
            settingsOf(cluster.admin),
          ],
          ...args.split(' '),
        ])
      const configs = (args: string) => tool('ConfigCommand', `--entity-type users --entity-name ada ${args}`)
      await configs('--alter --add-config SCRAM-SHA-256=[iterations=8192,password=chosen]')
      await configs('--alter --add-config producer_byte_rate=1000000')
      await tool(
        'AclCommand',
        '--add --allow-principal User:ada --producer --topic fore --resource-pattern-type prefixed',
      )
      await cluster.known()
      assert.match(
        await configs('--describe'),
        /producer_byte_rate=1000000[\s\S]*SCRAM-SHA-256=iterations=8192/,
      )
      const listed = await tool('AclCommand', '--list --topic foreign --resource-pattern-type match')
      assert.deepEqual(listed.match(/(?<=User:ada, host=\*, operation=)\w+/g)?.sort(), [
        'CREATE',
        'DESCRIBE',
        'WRITE',
      ])

      const ada = { mechanism: 'SCRAM-SHA-256', username: 'ada', password: 'chosen' }
      const write = async () => (await cluster.dmq(['produce', 'foreign', '--value', 'x'], ada)).code
      assert.equal(await write(), 0)
      await tool('AclCommand', '--remove --force --topic fore --resource-pattern-type prefixed')
      await cluster.known()
      assert.equal(await write(), 1)
      await configs('--alter --delete-config SCRAM-SHA-256')
      await cluster.known()
      assert.equal((await logIn(await cluster.connect(), ada)).errorCode, 58)
    },
  )

  test(
    'Kafka Streams counts exactly once with the least rights, and renews its logins meanwhile',
    unlessInstalled(APACHE_KAFKA),
    async context => {
      const [input, output, id] = ['streams-plaintext-input', 'streams-wordcount-output', 'streams-wordcount']
      for (const topic of [input, output]) await cluster.topic(topic, 2)
      const user = await cluster.user(
        'streams',
        {},
        {
          acls: [
            allowing('User:streams', 'READ', 'TOPIC', input),
            allowing('User:streams', 'WRITE', 'TOPIC', output),
            allowing('User:streams', 'READ', 'GROUP', id),
            allowing('User:streams', 'WRITE', 'TRANSACTIONAL_ID', `${id}-*`),
            ...(['CREATE', 'READ', 'WRITE', 'DELETE', 'DESCRIBE_CONFIGS'] as const).map(operation =>
              allowing('User:streams', operation, 'TOPIC', `${id}-KSTREAM*`),
            ),
          ],
        },
      )
      const streams = spawnKafka('org.apache.kafka.streams.examples.wordcount.WordCountDemo', [
        settingsOf(user, {
          'bootstrap.servers': cluster.brokers('SASL_SSL').join(),
          'processing.guarantee': 'exactly_once_v2',
          'state.dir': join(cluster.nodes.home, 'state'),
        }),
      ])
      endWithUs(streams)
      context.after(() => streams.kill('SIGKILL'))

      const sasl = { ...cluster.admin, mechanism: 'scram-sha-512' } as const
      const kafka = new Kafka({
        brokers: cluster.brokers('SASL_SSL'),
        ssl: { ca: cluster.ca },
        sasl,
        logLevel: logLevel.NOTHING,
        connectionTimeout: 60_000,
      })
      const [producer, consumer] = [
        kafka.producer({ idempotent: true }),
        kafka.consumer({ groupId: 'reader', retry: { retries: 100 } }),
      ]
      await Promise.all([producer.connect(), consumer.connect()])
      context.after(() => Promise.all([producer.disconnect(), consumer.disconnect()]))
      const counts: number[] = []
      await consumer.subscribe({ topic: output, fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ message }) => void counts.push(Number(message.value!.readBigInt64BE())),
      })

      let written = 0
      for (
        let end = Number.POSITIVE_INFINITY;
        performance.now() < end;
        end = Math.min(end, performance.now() + LIFETIME_MS)
      ) {
        await producer.send({ topic: input, messages: [{ value: 'word' }] })
        written += 1
        await until(`${written} words are counted`, async () => counts.length >= written)
      }
      assert.deepEqual(
        counts,
        Array.from({ length: written }, (_, i) => i + 1),
      )
      const refusals = cluster.nodes.all
        .flatMap(node => node.logged('audit.refused'))
        .filter(({ principal }) => principal === 'User:streams')
      assert.deepEqual(
        refusals.map(({ msg }) => msg),
        [],
      )
    },
  )
})
