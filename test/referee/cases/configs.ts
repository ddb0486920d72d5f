import { SHARE_CONFIG } from '../../../src/shared/metadata/share-config.ts'
import { TOPIC_CONFIG } from '../../../src/shared/metadata/topic-config.ts'
import {
  alterConfigs,
  createTopics,
  describeConfigs,
  incrementalAlterConfigs,
  listConfigResources,
  OPERATION,
  produce,
  RESOURCE,
} from '../../harness/kafka/apis.ts'
import { batch, NO_TOPIC, produceRequest, record, TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'

type Resource = { readonly resourceType: number; readonly resourceName: string }
type Change = readonly [name: string, value: string | null, operation?: number]

export const ofTopic = (resourceName: string): Resource => ({ resourceType: RESOURCE.topic, resourceName })
const ofBroker = (resourceName: string): Resource => ({ resourceType: RESOURCE.broker, resourceName })

function alteration(resource: Resource, changes: readonly Change[]) {
  return {
    ...resource,
    configs: changes.map(([name, value, configOperation = OPERATION.set]) => ({
      name,
      value,
      configOperation,
    })),
  }
}

export function alter(stage: Stage, what: string, resource: Resource, ...changes: Change[]) {
  return stage.ask(what, incrementalAlterConfigs, 1, { resources: [alteration(resource, changes)] })
}

export function describe(
  stage: Stage,
  what: string,
  resource: Resource,
  configurationKeys: string[] | null,
  includeSynonyms = false,
) {
  return stage.ask(what, describeConfigs, 4, {
    resources: [{ ...resource, configurationKeys }],
    includeSynonyms,
  })
}

const descriptions = inVersions(describeConfigs, [3], 'requests', async (stage, version) => {
  const topic = ofTopic((await stage.topic('a')).name)
  const ask = (
    what: string,
    resources: readonly Resource[],
    configurationKeys: string[] | null = ['retention.ms'],
    includeSynonyms = false,
  ) =>
    stage.ask(what, describeConfigs, version, {
      resources: resources.map(one => ({ ...one, configurationKeys })),
      includeSynonyms,
    })
  await ask('all of a topic', [topic], null)
  await ask('an empty list of keys', [topic], [])
  await ask('some, with synonyms', [topic], ['cleanup.policy', 'segment.bytes', 'no.such'], true)
  await ask('unknown, illegal and empty', [NO_TOPIC.name, 'a b', ''].map(ofTopic))
  await ask('twice', [topic, topic])
  await ask('brokers', ['1', '9', 'one'].map(ofBroker), ['node.id', 'message.max.bytes', 'num.partitions'])
  for (const resourceType of [0, 3]) await ask(`type ${resourceType}`, [{ resourceType, resourceName: 'x' }])
  for (const type of ['logger', 'clientMetrics'] as const)
    await ask(type, [{ resourceType: RESOURCE[type], resourceName: '1' }], ['no.such'])
})

/** Texts at and around the limits of all configs. */
const VALUES = [
  '',
  ' ',
  '-3',
  '-2',
  '-1',
  '0',
  '1',
  '4',
  '14',
  '23',
  '0.5',
  ' 5 ',
  '1048576',
  '2147483647',
  '2147483648',
  '9223372036854775807',
  '9223372036854775808',
  'true',
  'FALSE',
  'x',
  '*',
  '0:1',
]
const CHOICES = ['delete', 'compact, delete', 'delete,delete', 'LogAppendTime', 'createtime', 'zstd', 'none']

const OF_KAFKA = Object.keys(TOPIC_CONFIG).filter(name => !/^(dmq|confluent)\./.test(name))

const values: Case[] = OF_KAFKA.map(name => ({
  name: `values of ${name}`,
  async play(stage) {
    const all = [...VALUES, ...CHOICES]
    const topics = all.map((value, i) => ({
      name: stage.name(`${i}`),
      numPartitions: 1,
      replicationFactor: 1,
      configs: [{ name, value }],
    }))
    await stage.ask(
      'taken, and described as',
      createTopics,
      7,
      { topics, validateOnly: true, timeoutMs: TIMEOUT_MS },
      answer =>
        Object.fromEntries(
          answer.topics.map(({ name: topic, errorCode, configs }) => [
            `"${all[Number(topic.split('-')[1])]}"`,
            errorCode === 0
              ? (configs?.find(config => config.name === name)?.value ?? null)
              : `error ${errorCode}`,
          ]),
        ),
    )
  },
}))

const roundTrip: Case = {
  name: 'all that is described for a topic can be given to another',
  async play(stage) {
    const resources = [{ ...ofTopic((await stage.topic('a')).name), configurationKeys: null }]
    const { configs } = (await stage.prepare(describeConfigs, 4, { resources })).results[0]!
    await alter(
      stage,
      'all',
      ofTopic((await stage.topic('b')).name),
      ...configs.map(({ name, value }): Change => [name, value]),
    )
  },
}

const changes = [incrementalAlterConfigs, alterConfigs].flatMap(api =>
  inVersions(api, [], 'of topics', async (stage, version) => {
    const topic = ofTopic((await stage.topic('a')).name)
    const send = (what: string, resources: readonly object[], validateOnly = false) =>
      stage.ask(what, api, version, { resources, validateOnly })
    const lists: Record<string, Change[]> = {
      'set two': [
        ['segment.ms', '5000'],
        ['cleanup.policy', 'compact'],
      ],
      'one good, one bad': [
        ['segment.ms', '6000'],
        ['retention.ms', 'x'],
      ],
      unknown: [['no.such', '1']],
      'no value': [['segment.ms', null]],
      twice: [
        ['segment.ms', '7000'],
        ['segment.ms', '8000'],
      ],
      append: [['cleanup.policy', 'delete', OPERATION.append]],
      'append again': [['cleanup.policy', 'delete', OPERATION.append]],
      subtract: [['cleanup.policy', 'compact', OPERATION.subtract]],
      'append to a number': [['segment.ms', '1', OPERATION.append]],
      'delete, with a value': [['segment.ms', '1', OPERATION.delete]],
      'delete an unknown one': [['no.such', null, OPERATION.delete]],
      'an unknown operation': [['segment.ms', '1', 9]],
      nothing: [],
    }
    for (const [what, list] of Object.entries(lists)) {
      await send(what, [alteration(topic, list)])
      await describe(stage, `after: ${what}`, topic, ['segment.ms', 'cleanup.policy', 'retention.ms'])
    }
    const one: Change[] = [['segment.ms', '9000']]
    await send('to validate', [alteration(topic, one)], true)
    // Kafka never answers this in the older API.
    if (api === incrementalAlterConfigs)
      await send('a topic twice', [alteration(topic, one), alteration(topic, one)])
    await send(
      'unknown, illegal and empty',
      [NO_TOPIC.name, 'a b', ''].map(name => alteration(ofTopic(name), one)),
    )
    await send('an unknown type', [alteration({ resourceType: 3, resourceName: 'x' }, one)])
    await describe(stage, 'at the end', topic, ['segment.ms'])
    await send('lags that contradict each other', [
      alteration(topic, [
        ['min.compaction.lag.ms', '9'],
        ['max.compaction.lag.ms', '5'],
      ]),
    ])
  }),
)

const brokers: Case = {
  name: 'configs of all brokers, and of one',
  isAlone: true,
  async play(stage) {
    const topic = await stage.topic('a')
    const [all, one] = [ofBroker(''), ofBroker('1')]
    const look = async (what: string): Promise<void> => {
      await describe(
        stage,
        `${what}: the topic`,
        ofTopic(topic.name),
        ['max.message.bytes', 'min.insync.replicas'],
        true,
      )
      for (const resource of [all, one])
        await describe(
          stage,
          `${what}: broker "${resource.resourceName}"`,
          resource,
          ['message.max.bytes'],
          true,
        )
      await stage.ask(
        `${what}: 1,500 bytes`,
        produce,
        9,
        produceRequest(topic, batch([record('x'.repeat(1_500))])),
      )
    }
    await alter(stage, 'for all', all, ['message.max.bytes', '1000'], ['min.insync.replicas', '2'])
    await look('set for all')
    await alter(stage, 'for one', one, ['message.max.bytes', '2000'])
    await look('set for one')
    await alter(stage, 'a bad value', one, ['message.max.bytes', 'x'])
    await alter(stage, 'one that is set at the start', one, ['node.id', '2'])
    await alter(stage, 'the minimum in sync for one', one, ['min.insync.replicas', '2'])
    for (const name of ['9', 'one'])
      await alter(stage, `broker ${name}`, ofBroker(name), ['message.max.bytes', '2000'])
    for (const resource of [one, all])
      await alter(stage, 'deleted', resource, ['message.max.bytes', null, OPERATION.delete])
    await alter(stage, 'as before', all, ['min.insync.replicas', '1'])
    await look('deleted')
  },
}

const groups: Case = {
  name: 'configs of groups',
  async play(stage) {
    const group = { resourceType: RESOURCE.group, resourceName: stage.name('g') }
    const [session, heartbeat] = ['consumer.session.timeout.ms', 'consumer.heartbeat.interval.ms']
    await describe(stage, 'all', group, null)
    for (const value of ['44999', '45000', '60001', '60000', 'x'])
      await alter(stage, `a session of ${value}`, group, [session, value])
    for (const value of ['4999', '15001', '15000'])
      await alter(stage, `a heartbeat of ${value}`, group, [heartbeat, value])
    await alter(stage, 'unknown', group, ['no.such', '1'])
    await alter(stage, 'no name', { ...group, resourceName: '' }, [session, '50000'])
    await describe(stage, 'no name', { ...group, resourceName: '' }, [session])
    await describe(stage, 'as set', group, [session, heartbeat], true)
    await stage.topic('a')
    for (const resourceTypes of [
      [],
      [RESOURCE.group],
      [RESOURCE.topic, RESOURCE.broker],
      [RESOURCE.clientMetrics],
      [3],
    ])
      await stage.ask(`types ${resourceTypes}`, listConfigResources, 1, { resourceTypes }, answer => ({
        ...answer,
        configResources: answer.configResources.filter(
          ({ resourceName, resourceType }) => stage.isOwn(resourceName) || resourceType === RESOURCE.broker,
        ),
      }))
    await stage.ask('the oldest form', listConfigResources, 0, {})
    await stage.ask('replaced', alterConfigs, 2, { resources: [alteration(group, [[heartbeat, '6000']])] })
    await describe(stage, 'as replaced', group, [session, heartbeat])
  },
}

const shareGroups: Case = {
  name: 'configs of share groups',
  async play(stage) {
    const group = { resourceType: RESOURCE.group, resourceName: stage.name('g') }
    const names = Object.keys(SHARE_CONFIG).filter(name => !/^(dmq\.|share\.release\.)/.test(name))
    await describe(stage, 'defaults', group, names, true)
    const values = {
      'errors.deadletterqueue.copy.record.enable': ['yes', 'true'],
      'errors.deadletterqueue.topic.name': ['__letters', 'letters', 'dlq.letters'],
      'share.assignment.interval.ms': ['-1', '15001', '15000'],
      'share.auto.offset.reset': [
        'none',
        'by_duration',
        'by_duration:1h',
        'by_duration:-PT1H',
        'by_duration:P1DT1H',
      ],
      'share.delivery.count.limit': ['0', '1', '11', '10'],
      'share.heartbeat.interval.ms': ['4999', '15001', '15000'],
      'share.isolation.level': ['serializable', 'read_committed'],
      'share.partition.max.record.locks': ['0', '99', '4001', '4000'],
      'share.record.lock.duration.ms': ['999', '60001', '60000'],
      'share.renew.acknowledge.enable': ['no', 'false'],
      'share.session.timeout.ms': ['44999', '60001', '60000'],
    }
    for (const [name, some] of Object.entries(values))
      for (const value of some) await alter(stage, `${name}=${value}`, group, [name, value])
    await describe(stage, 'as set', group, names, true)
  },
}

export const CONFIG_CASES = [descriptions, values, roundTrip, changes, brokers, groups, shareGroups].flat()
