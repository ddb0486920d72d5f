import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { TopicLogs } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { TopicView } from '../../../shared/protocol/rest/schemas.ts'
import { allTopics } from '../all-topics.ts'
import { wholeNumber } from '../arguments.ts'
import { configEntry, configReset } from '../config-entry.ts'
import { refuseShorterRetention } from '../records/shorter-retention.ts'
import { clusterOptions, inSession } from '../session.ts'
import { sheet, table } from '../table.ts'
import { damage } from './topic-damage.ts'
import { delayedRecords } from './topic-delayed.ts'
import { deleteTopic } from './topic-delete.ts'
import { deleteRecords } from './topic-delete-records.ts'
import { promote } from './topic-promote.ts'
import { raiseReplicas } from './topic-raise-replicas.ts'

type LogView = TopicLogs['partitions'][number]
/** `log`: null if the leader did not answer; left out if no leader was asked. */
type PartitionWithLog = TopicView['partitions'][number] & { readonly log?: LogView | null }
type TopicWithLogs = Omit<TopicView, 'partitions'> & { readonly partitions: readonly PartitionWithLog[] }

export function topic(program: Command): void {
  const group = program.command('topic').description('create, list, describe, alter and delete topics')
  create(group)
  list(group)
  describe(group)
  alter(group)
  raiseReplicas(group)
  deleteTopic(group)
  deleteRecords(group)
  delayedRecords(group)
  promote(group)
  damage(group)
}

function create(group: Command): void {
  clusterOptions(group.command('create <name>'))
    .description('create a topic')
    .option(
      '-p, --partitions <n>',
      'number of partitions (default: num.partitions of dmq config, or 1)',
      wholeNumber,
    )
    .option(
      '-r, --replication-factor <n>',
      'replicas of each partition (default: default.replication.factor of dmq config, or 3; no more than there are hosts)',
      wholeNumber,
    )
    .option('-a, --assignment <lists>', 'brokers of each partition instead, as 101:102,102:103', assignments)
    .option('-c, --config <key=value>', 'a config key; may be repeated', configEntry, {})
    .option('--validate-only', 'validate the request without creating the topic')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq topic create orders -p 6\n  dmq topic create audit -c retention.ms=-1',
    )
    .action(async (topicName: string, options: CreateOptions, command: Command) => {
      const { config, validateOnly } = options
      await inSession(command, async ({ client, print }) => {
        const shape = shapeOf(options)
        const body = { topicName, ...shape, config, ...(validateOnly === true ? { validateOnly } : {}) }
        const answer = await client.call(routes.createTopic, { body })
        print(answer, () =>
          'valid' in answer
            ? `topic ${topicName} could be created`
            : `topic ${topicName} created\n\n${partitionTable(answer)}`,
        )
      })
    })
}

/** The controller takes what the options leave out from the configs of all brokers. */
export function shapeOf({ partitions, replicationFactor, assignment }: CreateOptions) {
  if (assignment !== undefined) return { assignments: assignment }
  return {
    ...(partitions !== undefined && { numPartitions: partitions }),
    ...(replicationFactor !== undefined && { replicationFactor }),
    allowOffline: true,
  }
}

export type CreateOptions = {
  partitions?: number
  replicationFactor?: number
  assignment?: number[][]
  config: Record<string, string>
  validateOnly?: boolean
}

function list(group: Command): void {
  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list topics')
    .addHelpText('after', '\nExample:\n  dmq topic list --json')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const topics = await allTopics(client)
        const rows = topics.map(view => [
          view.topicName,
          view.numPartitions,
          view.replicationFactor,
          configLine(view.config),
        ])
        print(topics, () => table(['TOPIC', 'PARTITIONS', 'REPLICAS', 'CONFIG'], rows))
      })
    })
}

function describe(group: Command): void {
  clusterOptions(group.command('describe <name>'))
    .description('show a topic and its partitions, and what they hold')
    .addHelpText('after', '\nExample:\n  dmq topic describe orders')
    .action(async (name: string, _options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const view = await client.call(routes.describeTopic, { params: { name } })
        // Only the controller tells the logs, and the rest is worth showing without one.
        const logs = await client
          .call(routes.topicLogs, { params: { name } })
          .catch(() => ({ partitions: [] }))

        const logOf = new Map(logs.partitions.map(log => [log.partition, log]))
        const partitions = view.partitions.map(each => ({ ...each, log: logOf.get(each.id) ?? null }))
        print({ ...view, partitions }, () => describeText({ ...view, partitions }))
      })
    })
}

type AlterOptions = {
  config: Record<string, string>
  reset: Record<string, null>
  partitions?: number
  replicationFactor?: number
  yes?: boolean
}

function alter(group: Command): void {
  clusterOptions(group.command('alter <name>'))
    .description('change the config of a topic, or add partitions')
    .option('-c, --config <key=value>', 'set a config key; may be repeated', configEntry, {})
    .option('--reset <key>', 'return a config key to its default; may be repeated', configReset, {})
    .option('--yes', 'change it although records are then deleted; without it they are shown')
    .option(
      '-p, --partitions <n>',
      'the new total number of partitions; later records of a key may then go to another one',
      wholeNumber,
    )
    .option('-r, --replication-factor <n>', 'replicas of each partition', wholeNumber)
    .addHelpText(
      'after',
      '\nExamples:\n  dmq topic alter orders -c retention.ms=3600000\n  dmq topic alter orders -p 12\n  dmq topic alter orders -r 3',
    )
    .action(async (name: string, options: AlterOptions, command: Command) => {
      const { partitions: numPartitions, replicationFactor } = options
      const config = { ...options.reset, ...options.config }
      const nothing = numPartitions === undefined && replicationFactor === undefined
      if (Object.keys(config).length === 0 && nothing)
        command.error(
          'error: nothing to change; give --config, --reset, --partitions or --replication-factor',
        )

      await inSession(command, async session => {
        const { client, print } = session
        if (options.yes !== true) await refuseShorterRetention(session, { topic: name, config })
        let view: TopicView | null = null
        let notes: readonly string[] = []
        if (Object.keys(config).length > 0)
          view = await client.call(routes.updateTopic, { params: { name }, body: { config } })
        if (replicationFactor !== undefined) {
          const body = { replicationFactor }
          const resized = await client.call(routes.updateTopic, { params: { name }, body })
          notes = resized.notes ?? []
          view = resized
        }
        if (numPartitions !== undefined) {
          view = await client.call(routes.createPartitions, { params: { name }, body: { numPartitions } })
        }

        print(notes.length === 0 ? view : { ...view, notes }, () =>
          [describeText(view!), ...notes].join('\n\n'),
        )
      })
    })
}

function describeText(view: TopicWithLogs): string {
  const head = sheet([
    ['topic', view.topicName],
    ['id', view.topicId],
    ['created', timeText(view.createdAt)],
    ['config', configLine(view.config)],
    ...heldEntry(view),
  ])
  return `${head}\n\n${partitionTable(view)}`
}

/** Returns the total of what the partitions hold, if their leaders were asked. */
function heldEntry({ partitions }: TopicWithLogs): [string, string][] {
  const logs = partitions.flatMap(({ log }) => log ?? [])
  if (logs.length === 0) return []

  // A leader that does not know the count has more offsets than records, or as many.
  const records = logs.reduce((sum, log) => sum + (log.records ?? log.endOffset - log.startOffset), 0)
  const upTo = logs.every(log => typeof log.records === 'number') ? '' : 'up to '
  const bytes = logs.reduce((sum, log) => sum + log.bytes, 0)
  const remoteBytes = logs.reduce((sum, log) => sum + (log.remoteBytes ?? 0), 0)
  const remote = hasTier(partitions) ? ` on the leaders' disks, ${sizeText(remoteBytes)} in the bucket` : ''
  const silent = partitions.length - logs.length
  const without =
    silent === 0 ? '' : `; ${counted(silent, 'partition')} not counted: their leaders do not answer`

  return [
    [
      'holds',
      `${records === 0 ? 'no records' : `${upTo}${counted(records, 'record')}`}, ${sizeText(bytes)}${remote}${without}`,
    ],
  ]
}

function partitionTable({ partitions }: TopicWithLogs): string {
  const asksLogs = partitions.some(({ log }) => log !== undefined)
  const isTiered = hasTier(partitions)
  const headers = [
    ...['PARTITION', 'LEADER', 'EPOCH', 'REPLICAS', 'ISR', 'ELR', 'OFFLINE'],
    ...(asksLogs ? ['OFFSETS', 'RECORDS', 'SIZE', 'LAST RECORD'] : []),
    ...(isTiered ? ['LOCAL FROM', 'IN BUCKET', 'UPLOAD LAG'] : []),
  ]

  const ids = (list: readonly number[]): string => (list.length === 0 ? '-' : list.join(','))
  const rows = partitions.map(({ id, leader, leaderEpoch, replicas, isr, elr, offlineReplicas, log }) => [
    id,
    leader,
    leaderEpoch,
    ids(replicas),
    ids(isr),
    ids(elr),
    ids(offlineReplicas),
    ...(asksLogs ? logCells(log ?? null) : []),
    ...(isTiered ? tierCells(log ?? null) : []),
  ])

  if (partitions.every(({ reassignment }) => reassignment === null)) return table(headers, rows)
  const targets = partitions.map(
    ({ reassignment }) => `${ids(reassignment?.target ?? [])}${reassignment?.waiting ? ' (waits)' : ''}`,
  )
  return table(
    [...headers, 'MOVES TO'],
    rows.map((row, i) => [...row, targets[i]!]),
  )
}

function logCells(log: LogView | null): (string | number | null)[] {
  if (log === null) return [null, null, null, null]
  return [
    `${log.startOffset} to ${log.endOffset}`,
    log.records ?? null,
    sizeText(log.bytes),
    timeText(log.lastRecordAt),
  ]
}

function hasTier(partitions: TopicWithLogs['partitions']): boolean {
  return partitions.some(({ log }) => log?.remoteBytes !== undefined)
}

function tierCells(log: LogView | null): (string | number | null)[] {
  if (log?.remoteBytes === undefined) return [null, null, null]
  return [log.localStartOffset!, sizeText(log.remoteBytes), sizeText(log.uploadLagBytes!)]
}

function configLine(config: Readonly<Record<string, string>>): string {
  const entries = Object.entries(config).map(([key, value]) => `${key}=${value}`)
  return entries.length === 0 ? '-' : entries.join(' ')
}

export function assignments(text: string): number[][] {
  return text.split(',').map(list => list.split(':').map(wholeNumber))
}
