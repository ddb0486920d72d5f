import { DEFAULT_DEAD_LETTER_PREFIX, queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Acl, Operation, ResourceType } from 'dmq-wire/security/acl'
import { EVERY } from 'dmq-wire/security/acl'

/** What an application does. A name that ends with `*` is a prefix. */
export type Application = {
  readonly produce?: readonly string[]
  readonly consume?: readonly string[]
  /** Queues to which it sends jobs, scheduled ones too. */
  readonly send?: readonly string[]
  /** Queues whose jobs it runs. */
  readonly work?: readonly string[]
  /** Queues whose jobs it looks up, lists, counts, retries, removes and purges, dead and scheduled ones too. */
  readonly manage?: readonly string[]
  /** Queues whose jobs and results it reads, and in which it changes nothing. */
  readonly watch?: readonly string[]
  /** By queue, the topic that it reads, if that has another name. */
  readonly topicsOfQueues?: ReadonlyMap<string, string> | undefined
  /** Left out: its own name, if it consumes. */
  readonly groups?: readonly string[] | undefined
  /** Left out: the same, if it produces. */
  readonly transactionalIds?: readonly string[] | undefined
}

/** Returns a rule that allows. `name` as in {@link Application}, unless it `isLiteral`. */
export function allowing(
  principal: string,
  operation: Operation,
  resourceType: ResourceType,
  name: string,
  isLiteral = false,
): Acl {
  const isPrefix = !isLiteral && name !== EVERY && name.endsWith(EVERY)
  const pattern = isPrefix
    ? ({ patternType: 'PREFIXED', resourceName: name.slice(0, -1) } as const)
    : ({ patternType: 'LITERAL', resourceName: name } as const)
  return { principal, host: EVERY, permission: 'ALLOW', operation, resourceType, ...pattern }
}

/** Returns the least rights that Kafka's clients need to do that. */
export function applicationAcls(principal: string, application: Application, isLiteral = false): Acl[] {
  const name = principal.slice(principal.indexOf(':') + 1)
  // Any prefix would give billing the groups of another user, such as billing-eu.
  const own = name.includes(EVERY) ? [] : [name]
  const {
    produce = [],
    consume = [],
    send = [],
    work = [],
    manage = [],
    watch = [],
    topicsOfQueues,
    groups,
    transactionalIds,
  } = application
  const rules = (
    operation: Operation,
    type: ResourceType,
    names: readonly string[] | undefined,
    isNeeded = false,
  ): Acl[] =>
    (names ?? (isNeeded ? own : [])).map(one =>
      allowing(principal, operation, type, one, isLiteral && names !== undefined),
    )
  // A prefix covers the schedules too.
  const schedulesOf = (queues: readonly string[]): string[] =>
    queues.map(queue => (!isLiteral && queue.endsWith(EVERY) ? queue : queueLogNameOf(queue)))
  const topicsOf = (queues: readonly string[]): string[] =>
    queues.map(queue => topicsOfQueues?.get(queue) ?? queue)
  const reads = [...manage, ...watch]
  const letters = reads
    .filter(queue => isLiteral || queue !== EVERY)
    .map(queue => `${DEFAULT_DEAD_LETTER_PREFIX}${queue}`)
  return [
    ...rules('WRITE', 'TOPIC', [...new Set([...produce, ...send, ...schedulesOf([...send, ...manage])])]),
    ...rules('READ', 'TOPIC', [
      ...new Set([...consume, ...topicsOf([...work, ...reads]), ...schedulesOf(reads), ...letters]),
    ]),
    ...rules('READ', 'GROUP', [...new Set([...work, ...manage])]),
    ...rules('DESCRIBE', 'GROUP', watch),
    ...rules('READ', 'GROUP', groups, consume.length > 0),
    ...rules('WRITE', 'TRANSACTIONAL_ID', transactionalIds, produce.length > 0),
  ]
}
