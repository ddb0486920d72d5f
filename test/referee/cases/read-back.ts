import { SOURCE } from '../../../src/shared/protocol/kafka/apis/describe-configs.ts'
import {
  alterClientQuotas,
  alterConfigs,
  createAcls,
  describeAcls,
  describeClientQuotas,
  describeConfigs,
  incrementalAlterConfigs,
  OPERATION,
  RESOURCE,
} from '../../harness/kafka/apis.ts'
import type { Case } from '../play.ts'
import type { Stage } from '../stage.ts'

type Config = Readonly<Record<string, string>>
type Resource = { readonly resourceType: number; readonly resourceName: string }

/** Describes the configs that come from one source, as Terraform and Strimzi do before they compare. */
function describeOwn(
  stage: Stage,
  what: string,
  resource: Resource,
  source: number,
  keys: string[] | null = null,
) {
  return stage.ask(
    what,
    describeConfigs,
    4,
    { resources: [{ ...resource, configurationKeys: keys }] },
    ({ results }) =>
      Object.fromEntries(
        results[0]!.configs
          .filter(({ configSource }) => configSource === source)
          .map(({ name, value }) => [name, value]),
      ),
  )
}

function alter(
  stage: Stage,
  what: string,
  resource: Resource,
  config: Config,
  configOperation: number = OPERATION.set,
) {
  const configs = Object.entries(config).map(([name, value]) => ({ name, value, configOperation }))
  return stage.ask(what, incrementalAlterConfigs, 1, { resources: [{ ...resource, configs }] })
}

const OF_TOPICS: Readonly<Record<string, Config>> = {
  nothing: {},
  defaults: { 'retention.ms': '604800000', 'min.insync.replicas': '1', 'cleanup.policy': 'delete' },
  lists: { 'cleanup.policy': 'delete,compact', 'leader.replication.throttled.replicas': '1:2,0:1' },
  spellings: { 'cleanup.policy': 'delete, compact', 'retention.ms': '+0100', preallocate: 'TRUE' },
  ...Object.fromEntries(
    ['0', '1', '1.0', '0.01', '0.50', '0.0001', '1e-7', '1.0E-4'].map(share => [
      `share${share}`,
      { 'min.cleanable.dirty.ratio': share },
    ]),
  ),
}

const topics: Case = {
  name: 'read back: configs of topics',
  async play(stage) {
    for (const [what, config] of Object.entries(OF_TOPICS)) {
      const topic = { resourceType: RESOURCE.topic, resourceName: (await stage.topic(what, config)).name }
      await describeOwn(stage, `${what}, as created`, topic, SOURCE.topic)
      const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
      await stage.ask(what, alterConfigs, 2, { resources: [{ ...topic, configs }] })
      await describeOwn(stage, `${what}, as replaced`, topic, SOURCE.topic)
    }
    const topic = { resourceType: RESOURCE.topic, resourceName: (await stage.topic('appended')).name }
    await alter(stage, 'appended', topic, { 'cleanup.policy': 'compact' }, OPERATION.append)
    await describeOwn(stage, 'appended', topic, SOURCE.topic)
  },
}

const groups: Case = {
  name: 'read back: configs of groups',
  async play(stage) {
    const group = { resourceType: RESOURCE.group, resourceName: stage.name('g') }
    await alter(stage, 'set', group, {
      'consumer.session.timeout.ms': '45000',
      'consumer.heartbeat.interval.ms': '+06000',
    })
    await describeOwn(stage, 'as set', group, SOURCE.group)
  },
}

const brokers: Case = {
  name: 'read back: configs of brokers',
  isAlone: true,
  async play(stage) {
    const ofOne = {
      'log.cleaner.min.cleanable.ratio': '1.0',
      'log.retention.ms': '604800000',
      'log.preallocate': 'false',
    }
    const ofAll = { ...ofOne, 'log.cleanup.policy': 'delete,compact' }
    for (const [resourceName, source, config] of [
      ['', SOURCE.cluster, ofAll],
      ['1', SOURCE.changed, ofOne],
    ] as const) {
      const broker = { resourceType: RESOURCE.broker, resourceName }
      await alter(stage, `broker "${resourceName}"`, broker, config)
      await describeOwn(stage, `broker "${resourceName}"`, broker, source, Object.keys(ofAll))
      await alter(stage, `broker "${resourceName}", deleted`, broker, config, OPERATION.delete)
      await describeOwn(stage, `broker "${resourceName}", deleted`, broker, source, Object.keys(ofAll))
    }
  },
}

const quotas: Case = {
  name: 'read back: quotas',
  async play(stage) {
    const limits = [
      ['producer_byte_rate', 1],
      ['consumer_byte_rate', 2 ** 63],
      ['request_percentage', 0.1],
      ['request_percentage', 1_234.567_891],
    ] as const
    for (const [i, [key, value]] of limits.entries()) {
      const entityName = stage.name(`CN=a b,O=*/<default>%20${i}`)
      const entity = [{ entityType: 'user', entityName }]
      await stage.ask(`${key}=${value}`, alterClientQuotas, 1, {
        entries: [{ entity, ops: [{ key, value }] }],
      })
      await stage.ask(`${key}=${value}`, describeClientQuotas, 1, {
        components: [{ entityType: 'user', matchType: 0, match: entityName }],
      })
    }

    const user = { entityType: 'user', entityName: stage.name('all') }
    const ops = ['producer_byte_rate', 'request_percentage', 'consumer_byte_rate'].map(key => ({
      key,
      value: 1_000,
    }))
    const entity = [user, { entityType: 'client-id', entityName: 'c' }]
    await stage.prepare(alterClientQuotas, 1, { entries: [{ entity, ops }] })
    // As texts, since lists are compared without their order.
    await stage.ask(
      'the order of parts and limits',
      describeClientQuotas,
      1,
      { components: [{ entityType: 'user', matchType: 0, match: user.entityName }] },
      ({ entries }) => ({
        parts: entries![0]!.entity.map(({ entityType }) => entityType).join(),
        limits: entries![0]!.values.map(({ key }) => key).join(),
      }),
    )
  },
}

const acls: Case = {
  name: 'read back: ACLs',
  hasRights: true,
  async play(stage) {
    const rule = {
      resourceType: 2,
      resourceName: 'a',
      patternType: 3,
      host: '*',
      operation: 3,
      permissionType: 3,
    }
    const rules = {
      'a prefix that is a star': { patternType: 4, resourceName: '*' },
      'a name that ends in a star': { resourceName: 'Orders.*' },
      'a long form of IPv6': { host: '0:0:0:0:0:0:0:1' },
      'a short form of IPv6': { host: '::1' },
      'all operations': { operation: 2 },
      'a token': { resourceType: 6, operation: 8 },
      'a user': { resourceType: 7, resourceName: 'User:b', operation: 13 },
    }
    for (const [what, more] of Object.entries(rules)) {
      const principal = `Group:CN=${stage.name(what)}, O=x`
      await stage.ask(what, createAcls, 3, { creations: [{ ...rule, principal, ...more }] })
      await stage.ask(what, describeAcls, 3, {
        resourceTypeFilter: 1,
        resourceNameFilter: null,
        patternTypeFilter: 1,
        principalFilter: principal,
        hostFilter: null,
        operation: 1,
        permissionType: 1,
      })
    }
  },
}

/** Programs that manage a cluster compare what they wrote with what they read, and change what differs. */
export const READ_BACK_CASES: readonly Case[] = [topics, groups, brokers, quotas, acls]
