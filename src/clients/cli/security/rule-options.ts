import { type Command, InvalidArgumentError } from 'commander'
import { nullIfRefused } from 'dmq-wire/base/errors'
import type { Acl, Operation, ResourceType } from 'dmq-wire/security/acl'
import { CLUSTER_NAME, EVERY, OPERATIONS, typeText } from 'dmq-wire/security/acl'
import { ROLE, USER } from 'dmq-wire/security/caller'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import { topicsOfQueues } from '../../../shared/protocol/rest/client/topics-of-queues.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { hostFault } from '../../../shared/security/acl-host.ts'
import { allowing, applicationAcls } from '../../../shared/security/application-acls.ts'
import { table } from '../table.ts'

/** Names of resources. One that ends with `*` is a prefix. */
export type RuleFlags = {
  readonly produce?: string[]
  readonly consume?: string[]
  readonly send?: string[]
  readonly work?: string[]
  readonly manage?: string[]
  readonly watch?: string[]
  readonly topic?: string[]
  readonly group?: string[]
  readonly transactionalId?: string[]
  readonly cluster?: boolean
  readonly operation?: Operation[]
  readonly deny?: boolean
  readonly host?: string
  readonly literal?: boolean
}

const several = (name: string, before: readonly string[] = []): string[] => [...before, name]

/** Adds the options that say what an application does. */
export function applicationOptions(command: Command): Command {
  return command
    .option(
      '--produce <topic>',
      "it writes this topic, or with 'bills.*' all that begin so; may be given several times",
      several,
    )
    .option('--consume <topic>', 'it reads this topic', several)
    .option('--send <queue>', 'it sends jobs and signals to this queue, schedules and cancels jobs', several)
    .option('--work <queue>', 'it runs the jobs of this queue', several)
    .option(
      '--manage <queue>',
      'it looks up, lists, counts, retries, removes and purges any job of this queue',
      several,
    )
    .option('--watch <queue>', 'it reads the jobs and results of this queue, and changes nothing', several)
    .option(
      '--group <group>',
      "its consumer group, or with 'billing-*' all that begin so (default with --consume: its own name)",
      several,
    )
    .option('--transactional-id <id>', 'its transactional id (default with --produce: the same)', several)
}

/** Adds the options of single rules too. */
export function ruleOptions(command: Command): Command {
  return applicationOptions(command)
    .option('--topic <topic>', 'with --operation: a topic', several)
    .option('--cluster', 'with --operation: the cluster')
    .option('--operation <names>', 'such as read,describe-configs; or all', parseOperations)
    .option('--deny', 'create deny ACLs, which override all allow ACLs')
    .option('--host <address>', 'only for clients at this IP address, or in a network such as 10.0.0.0/8')
    .option('--literal', 'a * at the end of a name is a part of it')
}

export function parseOperations(text: string, before: readonly Operation[] = []): Operation[] {
  const names = text.split(',').map(name => name.trim().toUpperCase().replaceAll('-', '_'))
  if (names.every(name => Object.hasOwn(OPERATIONS, name))) return [...before, ...(names as Operation[])]
  throw new InvalidArgumentError(
    `Expected some of ${Object.keys(OPERATIONS).join(', ').toLowerCase().replaceAll('_', '-')}.`,
  )
}

/** A name alone is that of a user. */
export function principalOf(text: string): string {
  return text.replace(/^(?:(user:)|(role:))?/i, (_, __, role?: string) => (role === undefined ? USER : ROLE))
}

/** Returns the rules that the options stand for. */
export function aclsOf(
  principal: string,
  flags: RuleFlags,
  command: Command,
  topicsOfQueues?: ReadonlyMap<string, string>,
): Acl[] {
  const { produce = [], consume = [], topic = [], cluster, operation, deny, host = EVERY, literal } = flags
  const { send = [], work = [], manage = [], watch = [] } = flags
  const { group = deny ? [] : undefined, transactionalId = deny ? [] : undefined } = flags
  if (operation === undefined && (topic.length > 0 || cluster))
    command.error('error: --topic and --cluster need --operation; --produce and --consume do not')
  if (operation !== undefined && [produce, consume, send, work, manage, watch].flat().length > 0)
    command.error(
      'error: --operation goes with --topic; --produce, --consume, --send, --work, --manage and --watch say theirs',
    )
  // Earlier releases stored any host, and such a rule must be removable.
  const fault = command.name() === 'remove' ? null : hostFault(host)
  if (fault !== null) command.error(`error: --host: ${fault}`)

  const illegal = literal
    ? undefined
    : [...produce, ...consume, ...send, ...work, ...manage, ...watch, ...topic].find(
        name => !/^[\w.-]*\*?$/.test(name),
      )
  if (illegal !== undefined)
    command.error(
      `error: no topic can have the name ${JSON.stringify(illegal)}. Give one name in each option; a * may stand at its end`,
    )

  const named = {
    TOPIC: topic,
    GROUP: group,
    TRANSACTIONAL_ID: transactionalId,
    CLUSTER: cluster ? [CLUSTER_NAME] : [],
  }
  const rules =
    operation?.flatMap(one =>
      Object.entries(named).flatMap(([type, names = []]) =>
        names.map(name => allowing(principal, one, type as ResourceType, name, literal)),
      ),
    ) ??
    applicationAcls(
      principal,
      {
        produce,
        consume,
        send,
        work,
        manage,
        watch,
        topicsOfQueues,
        groups: group,
        transactionalIds: transactionalId,
      },
      literal,
    )
  return rules.map(acl => ({ ...acl, host, permission: deny ? 'DENY' : 'ALLOW' }))
}

/** Resolves with the topics of the named queues. One that does not exist yet is taken to get the topic with its name. */
export function topicsOfQueuesIn(
  client: RestClient,
  { work = [], manage = [], watch = [], deny }: RuleFlags,
): Promise<Map<string, string>> {
  // To deny one queue must not deny the others on its topic.
  return topicsOfQueues(deny ? [] : [...work, ...manage, ...watch], name =>
    client.call(routes.describeTopic, { params: { name } }).catch(nullIfRefused),
  )
}

export function aclsText(acls: readonly Acl[]): string {
  const rows = acls.map(acl => [
    acl.principal,
    acl.permission,
    acl.operation,
    acl.resourceType === 'CLUSTER'
      ? 'cluster'
      : `${typeText(acl.resourceType)} ${acl.resourceName}${acl.patternType === 'PREFIXED' ? EVERY : ''}`,
    acl.host,
  ])
  return table(['PRINCIPAL', 'RULE', 'OPERATION', 'ON', 'FROM'], rows)
}
