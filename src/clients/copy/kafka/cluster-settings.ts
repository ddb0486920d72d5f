import { commandLine } from 'dmq-wire/base/command-line'
import { type Acl, OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from 'dmq-wire/security/acl'
import { checkClusterConfig } from '../../../shared/metadata/cluster-config.ts'
import { TIMING_CONFIG } from '../../../shared/metadata/group-timing.ts'
import { MIN_INSYNC } from '../../../shared/metadata/min-isr.ts'
import { describeAcls } from '../../../shared/protocol/kafka/apis/acls.ts'
import { describeClientQuotas } from '../../../shared/protocol/kafka/apis/client-quotas.ts'
import { describeConfigs, RESOURCE, SOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { BACKUP_FACTS, type BackupFacts } from '../../../shared/protocol/kafka/backup-facts.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { aclCommand } from '../../../shared/security/acl-commands.ts'
import type { KafkaClient } from './client.ts'

const ANY = 1
const FLAGS: Readonly<Record<string, string>> = { user: 'user', 'client-id': 'client' }

/** Returns commands of `dmq` that give a cluster the ACLs, quotas and configs of this one, and comments on what could not be read. */
export async function clusterSettings(client: KafkaClient): Promise<string[]> {
  const broker = client.anyBrokerId
  const unread = (what: string, errorCode: number | undefined): string[] =>
    errorCode === KAFKA_ERRORS.CLUSTER_AUTHORIZATION_FAILED
      ? [`# ${what} are left out: the user may not read them`]
      : []
  const any = { resourceNameFilter: null, principalFilter: null, hostFilter: null }
  const acls = await client.ask(broker, describeAcls, 1, {
    ...any,
    resourceTypeFilter: ANY,
    patternTypeFilter: ANY,
    operation: ANY,
    permissionType: ANY,
  })
  const quotas = await client.ask(broker, describeClientQuotas, 0, { components: [], strict: false })
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '', configurationKeys: null }]
  const [defaults] = (await client.ask(broker, describeConfigs, 2, { resources })).results

  const named = (numbers: Readonly<Record<string, number>>, number: number) =>
    Object.keys(numbers).find(name => numbers[name] === number)
  const rules = acls.resources.flatMap(({ resourceType, resourceName, patternType, acls: some }) =>
    some.map(({ principal, host, operation, permissionType }) => ({
      principal,
      host,
      resourceName,
      resourceType: named(RESOURCE_TYPES, resourceType),
      patternType: named(PATTERN_TYPES, patternType),
      operation: named(OPERATIONS, operation),
      permission: named(PERMISSIONS, permissionType),
    })),
  )
  const limits = (quotas.entries ?? []).flatMap(({ entity, values }) => {
    if (entity.some(({ entityType }) => !Object.hasOwn(FLAGS, entityType))) return []
    const who = entity.map(({ entityType, entityName }) =>
      entityName === null
        ? [`--${FLAGS[entityType]}-defaults`, true]
        : [`--${FLAGS[entityType]}`, entityName],
    )
    return values.map(({ key, value }) =>
      commandLine('quota set', [`${key}=${value}`], Object.fromEntries(who)),
    )
  })
  const configs = (defaults?.configs ?? []).filter(
    ({ name, value, configSource }) =>
      configSource === SOURCE.cluster && value !== null && !('fault' in checkClusterConfig(name, value)),
  )
  return [
    ...unread('ACLs', acls.errorCode),
    ...(acls.errorCode === KAFKA_ERRORS.SECURITY_DISABLED
      ? ['# ACLs are left out: the source has no authorizer']
      : []),
    ...rules
      .filter(
        rule =>
          !Object.values(rule).includes(undefined) && !/^(DELEGATION_TOKEN|USER)$/.test(rule.resourceType!),
      )
      .map(rule => aclCommand('add', rule as Acl)),
    ...unread('quotas', quotas.errorCode),
    ...limits,
    ...unread('configs', defaults?.errorCode),
    // Kafka 4 sets this by itself. Here it would take the second replica from new topics.
    ...configCommands(configs.filter(({ name, value }) => !(name === MIN_INSYNC && value === '1'))),
  ]
}

/** The timings of groups bound each other, so one command sets them all. */
export function configCommands(
  configs: readonly { readonly name: string; readonly value: string | null }[],
): string[] {
  const commands = Map.groupBy(configs, ({ name }) =>
    Object.hasOwn(TIMING_CONFIG, name) ? TIMING_CONFIG : name,
  )
  return Array.from(commands.values(), some =>
    commandLine(
      'config set',
      some.map(({ name, value }) => `${name}=${value}`),
    ),
  )
}

/** Null: the source is no DMQ that tells them, or its user may not read the configs of the cluster. */
export async function readBackupFacts(client: KafkaClient): Promise<BackupFacts | null> {
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '', configurationKeys: [BACKUP_FACTS] }]
  const [result] = (await client.ask(client.anyBrokerId, describeConfigs, 4, { resources })).results
  const value = result?.configs.find(({ name }) => name === BACKUP_FACTS)?.value
  return value ? JSON.parse(value) : null
}
