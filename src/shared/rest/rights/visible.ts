// What a response may tell its caller: one filter for each kind of thing, with the right that Kafka's API asks for it.
//
// DESCRIBE on the cluster tells the names of all topics and groups, and where replicas are, as DescribeLogDirs and ListGroups
// do. It tells no configs, quotas, members, offsets or transactions.

import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Relative } from 'dmq-wire/rest/bulk-schemas'
import { olderCountsOf } from 'dmq-wire/rest/older-words'
import { figuresOf, NO_COUNTS } from 'dmq-wire/rest/queue-counts'
import type { FlowCounts, OutboxCounts, QueueRow, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { onCluster, onGroup, onTopic, onTransaction } from 'dmq-wire/security/acl'
import type { GroupAnswer } from '../../protocol/rest/group-schemas.ts'
import type { TransactionView } from '../../protocol/rest/transaction-schemas.ts'
import type { Access } from '../../security/access.ts'

function visibleTopics<T extends { readonly topic: string }>(access: Access, all: readonly T[]): T[] {
  return all.filter(({ topic }) => access.sees(onTopic('DESCRIBE', topic)))
}

export function visibleTopicRow<T extends { readonly topicName: string }>(access: Access, row: T): T {
  return access.sees(onTopic('DESCRIBE_CONFIGS', row.topicName)) ? row : { ...row, config: {}, ownConfig: {} }
}

export function visibleGroup(access: Access, group: GroupAnswer): GroupAnswer {
  return {
    ...group,
    members: group.members.map(member => ({
      ...member,
      assignment: visibleTopics(access, member.assignment),
    })),
    offsets: visibleTopics(access, group.offsets),
    ...(group.share && { share: { partitions: visibleTopics(access, group.share.partitions) } }),
  }
}

/** The figures of a row cannot be taken apart, so it has them only for those who may know of all its topics. */
export function visibleQueueRow<Row extends QueueRow>(access: Access, row: Row): Row {
  const sees = (topic: string): boolean => access.sees(onTopic('DESCRIBE', topic))
  const { ofStatuses, letterTopic, schedule } = row
  const seesTopics = row.topics.every(sees)
  const seesLetters = letterTopic === null || sees(letterTopic)
  const seesQueueLog = schedule === null || sees(schedule.topic)
  const all = row.phases
  const phases = {
    ...(seesTopics ? all : NO_COUNTS),
    scheduled: seesQueueLog ? all.scheduled : 0,
    dead: seesLetters ? all.dead : null,
  }
  const figures = seesTopics
    ? row
    : {
        ...figuresOf([]),
        topics: row.topics.filter(sees),
        isComplete: false,
        tracked: undefined,
        ofStatuses: undefined,
        startable: undefined,
        unread: undefined,
        subscription: undefined,
      }
  return {
    ...row,
    ...(ofStatuses && {
      ofStatuses: {
        ...ofStatuses,
        ...(ofStatuses.flows && {
          flows: visibleFlows(ofStatuses.flows, queue => sees(access.topicOfQueue(queue))),
        }),
        ...(ofStatuses.outbox && { outbox: visibleOutbox(ofStatuses.outbox, sees) }),
      },
    }),
    ...(!seesTopics && figures),
    ...(!seesLetters && { letterTopic: null }),
    ...(!seesQueueLog && { schedule: null }),
    ...olderCountsOf(phases, { ...figures, unread: figures.unread ?? 0 }),
    phases,
  }
}

/** That flows are held up is a fact of this queue. The name and the state of the other one are not. */
function visibleFlows(flows: FlowCounts, sees: (queue: string) => boolean): FlowCounts {
  const unsent = flows.unsent.map(one =>
    one.queue === null || sees(one.queue) ? one : { queue: null, count: one.count, reason: null },
  )
  return { ...flows, unsent }
}

function visibleOutbox({ count, stuck }: OutboxCounts, sees: (topic: string) => boolean): OutboxCounts {
  return {
    count,
    stuck: stuck.map(one =>
      one.topic === null || sees(one.topic) ? one : { topic: null, count: one.count, reason: null },
    ),
  }
}

export function visibleRelatives(access: Access, all: readonly Relative[]): Relative[] {
  return all.map(({ queue, ids, ...facts }) => ({
    ...facts,
    queue: queue !== null && access.sees(onTopic('DESCRIBE', access.topicOfQueue(queue))) ? queue : null,
    ids: queue !== null && access.sees(onTopic('READ', queueLogNameOf(queue))) ? ids : [],
  }))
}

export function visibleQueue(access: Access, queue: QueueView): QueueView {
  const partitions = visibleTopics(access, queue.partitions)
  const settings = access.sees(onGroup('DESCRIBE_CONFIGS', queue.name)) ? queue.settings : null
  const phases = queue.phases
  // The jobs in its own log belong to no partition, so their figures go with the last visible one.
  const figures = {
    ...figuresOf(partitions, queue),
    isComplete: queue.isComplete,
    ...(partitions.length === 0 && { topics: queue.topics }),
  }
  return visibleQueueRow(access, { ...queue, ...figures, phases, partitions, settings })
}

export function visibleTransaction(access: Access, transaction: TransactionView): TransactionView {
  return { ...transaction, topics: visibleTopics(access, transaction.topics) }
}

export function visibleTransactions(access: Access, all: readonly TransactionView[]): TransactionView[] {
  return all
    .filter(({ transactionalId }) => access.sees(onTransaction('DESCRIBE', transactionalId)))
    .map(transaction => visibleTransaction(access, transaction))
}

/** A heartbeat's `health` names topics and partitions. */
export function visibleBroker<T extends { readonly health: unknown }>(access: Access, broker: T): T {
  return access.sees(onCluster('DESCRIBE')) ? broker : { ...broker, health: null }
}

/** For the configs of one broker or group. */
export function seesOwnConfig(
  access: Access,
  { kind, name }: { readonly kind: string; readonly name: string },
): boolean {
  return access.sees(kind === 'group' ? onGroup('DESCRIBE_CONFIGS', name) : onCluster('DESCRIBE_CONFIGS'))
}
