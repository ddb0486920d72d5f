import { type Command, Option } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { flowSentences } from 'dmq-wire/rest/client/change-all'
import { keyed } from 'dmq-wire/rest/client/keyed-request'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { CreatedQueue, CreateQueueBody, SparedTopic } from 'dmq-wire/rest/queue-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import { durationText } from '../../../shared/base/duration.ts'
import { configTexts } from '../../../shared/metadata/config-texts.ts'
import { OF_BULLMQ } from '../../../shared/metadata/share-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedName } from '../arguments.ts'
import { configEntry } from '../config-entry.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { queuesText, queueText, STATES_MEAN, UNCHANGED } from '../queues/queue-texts.ts'
import { addSettingFlags } from '../queues/setting-flags.ts'
import { refuseShorterRetention } from '../records/shorter-retention.ts'
import { clusterOptions, inSession } from '../session.ts'
import { noteSilent } from '../silent-brokers.ts'
import { keyCommands } from './queue-keys.ts'
import { limitCommand } from './queue-limits.ts'
import { purge } from './queue-purge.ts'
import { receiveCommand } from './queue-receive.ts'
import { redrive } from './queue-redrive.ts'
import { replay } from './queue-replay.ts'

export function queue(program: Command): void {
  const group = program
    .command('queue')
    .description('job queues: create, inspect, pause, redrive and purge them')
    .addHelpText('after', '\ndmq job has the commands for jobs, and dmq cron those for repeating jobs.')
  create(group)
  look(group)
  pause(group)
  limitCommand(group)
  keyCommands(group)
  redrive(group)
  replay(group)
  purge(group)
  receiveCommand(group)
  remove(group)
}

type CreateFlags = Pick<CreateQueueBody, 'topic' | 'from' | 'track' | 'direct' | 'config' | 'topicConfig'> & {
  readonly fromGroup?: string
  readonly yes?: boolean
}

function create(group: Command): void {
  const command = queueCommand(
    group,
    'create',
    'create a queue, or change the given settings of an existing one',
    'emails',
    'webhooks --attempts 10 --backoff-max 1h --order key',
    'crm --rate 100/1m --max-running 5',
    'exports --fair --rate-per-key 10/s',
    'invoices --topic orders --from latest',
    `thumbnails --topic uploads --where 'type = "image"' --key-by tenant --fair`,
  )
    .option('--topic <topic>', "the topic whose records become its jobs (default: the queue's name)")
    .option('--no-topic', 'read no topic: it gets only the jobs that are sent to it')
    .option(
      '--from <place>',
      'the first event of a new queue: earliest (the default), latest, a time ago such as 7d, or a time in ISO 8601',
    )
    .addOption(
      new Option('--from-group <group>', 'begin at the committed offsets of this consumer group').conflicts(
        'from',
      ),
    )
  const givenSettings = addSettingFlags(command, 'about')
  // They are true of every queue, and the cluster says why their opposites are refused.
  for (const flag of ['--direct', '--no-direct', '--track', '--no-track'])
    command.addOption(new Option(flag).hideHelp())
  command
    .option('-c, --config <key=value>', 'a config of the queue; may be repeated', configEntry, {})
    .option('--topic-config <key=value>', 'a config of the topic; may be repeated', configEntry, {})
    .option(
      '--yes',
      'also if --topic-config deletes records that the topic has, or a share group has this name',
    )
    .action(
      onQueue<CreateFlags>(async (session, name, flags) => {
        const { client, print, note } = session
        const { topic, track, direct, config, topicConfig } = flags
        const from = flags.fromGroup === undefined ? flags.from : { group: flags.fromGroup }
        const body = { name, topic, from, ...givenSettings(), track, direct, config, topicConfig }
        if (flags.yes !== true && topic !== false)
          await refuseShorterRetention(session, {
            topic: topic ?? name,
            config: configTexts(topicConfig ?? {}),
          }).catch(unlessUnknownTopic)
        const created = await client.call(routes.createQueue, { body: { ...body, takesOver: flags.yes } })
        if (created.isNew && created.topic === name && !created.createdTopics.includes(created.topic))
          note(
            'READERS_MISS_JOBS',
            `consumer groups and other queues of the topic ${created.topic} see only what Kafka producers write there, and no job that is sent to this queue. ${commandLine('explain queue', [name])} names them`,
          )
        if (!created.isNew && from !== undefined)
          note(
            'FROM_IS_IGNORED',
            `${name} exists, and reads on where it is: --from and --from-group count only for a new queue. To go back, use dmq queue replay, and to skip events, dmq queue purge`,
          )
        print(created, () => createdText(created))
      }),
    )
}

function unlessUnknownTopic(error: unknown): void {
  if (!(error instanceof RequestFailed && error.code === 'UNKNOWN_TOPIC')) throw error
}

function createdText({
  name,
  isNew,
  createdTopics,
  attempts,
  retryMs,
  keptLimits = [],
  isMarkedBullmq,
}: CreatedQueue): string {
  const topics = createdTopics.length === 0 ? '' : `; new topics: ${createdTopics.join(', ')}`
  const kept =
    keptLimits.length === 0
      ? ''
      : `, except ${keptLimits.join(' and ')}: its limits are pinned. Change them with: ${commandLine('queue limit', [name])}`
  const mark = isMarkedBullmq
    ? `\nit is shown as a queue of BullMQ. If it is none: ${commandLine('queue create', [name], { '-c': `${OF_BULLMQ}=false` })}`
    : ''
  const head = `queue ${name} ${isNew ? 'created' : `exists, and has the settings that were given${kept}`}${topics}${mark}`
  if (attempts === undefined || retryMs === undefined) return head
  const time = retryMs === 0 ? '' : ` over about ${durationText(retryMs)}`
  return `${head}\na failing job gets ${counted(attempts, 'attempt')}${time}, and then is dead. --attempts and --backoff-max change that. A job's own attempts and backoff come first, and a job of BullMQ always has its own`
}

function look(group: Command): void {
  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list queues, with their jobs by state')
    .addHelpText('after', `\n${STATES_MEAN}\n\nExample:\n  dmq queue list`)
    .action((_options: object, command: Command) =>
      inSession(command, async ({ client, print, note }) => {
        const answer = await client.call(routes.listQueues)
        noteSilent(note, answer, 'queues')
        if (answer.awaitingMigration !== undefined)
          note(
            'QUEUES_MIGRATE',
            `these queues keep their jobs, and are listed once dmq features upgrade has migrated them: ${answer.awaitingMigration.join(', ')}`,
          )
        print(answer.queues, () => queuesText(answer.queues))
        if (answer.queues.length > 0) explainStates(command)
      }),
    )

  queueCommand(group, 'describe', 'show the settings, partitions and workers of a queue', 'emails')
    .action(
      onQueue(async ({ client, print }, groupId) => {
        const view = await client.call(routes.describeQueue, { params: { groupId } })
        print(view, () => queueText(view))
      }),
    )
    .hook('postAction', explainStates)
}

function pause(group: Command): void {
  for (const [verb, route, description] of [
    ['pause', routes.pauseQueue, 'stop delivering jobs; running jobs finish, and sends are still accepted'],
    [
      'resume',
      routes.resumeQueue,
      'resume delivering the jobs of a queue that is paused, or held by a handler',
    ],
  ] as const)
    queueCommand(group, verb, description, 'emails').action(
      onQueue(async ({ client, print }, groupId, _flags, command) => {
        const { body: answer } = await client.exchange(keyed(requestOf(route, { params: { groupId } })))
        print(answer, () => `queue ${printable(typedName(command))} is ${verb}d`)
      }),
    )
}

function remove(group: Command): void {
  queueCommand(
    group,
    'delete',
    'delete a queue with its topics, with --yes',
    'emails --yes',
    'orders --keep-topics --yes',
  )
    .option('--keep-topics', 'keep its topic and its dead letters')
    .option('--drop-events', 'also if its jobs have published events that are not written yet')
    .option('--yes', 'do it')
    .action(
      onQueue<{ readonly keepTopics?: boolean; readonly dropEvents?: boolean; readonly yes?: boolean }>(
        async ({ client, print }, groupId, { keepTopics, dropEvents, yes = false }, command) => {
          const query = { keepTopics, dropsEvents: dropEvents, validateOnly: !yes }
          const answer = await client.call(routes.deleteQueue, { params: { groupId }, query })
          const { deletedTopics: gone, keptTopics: kept } = answer
          const lines = [
            `queue ${printable(typedName(command))} ${yes ? 'is' : 'would be'} deleted`,
            ...(gone.length === 0 ? [] : [`with all records of: ${gone.join(', ')}`]),
            ...(kept.length === 0 ? [] : [`topics that stay: ${kept.join(', ')}`]),
            ...(answer.unwrittenEvents
              ? [
                  `published events that are not written, which takes --drop-events: ${answer.unwrittenEvents}`,
                ]
              : []),
            ...(answer.spared ?? []).map(sparedText),
            ...flowSentences(answer.flows, printable),
            ...(yes ? [] : ['', UNCHANGED]),
          ]
          print({ ...answer, isDone: yes }, () => lines.join('\n'))
        },
      ),
    )
}

function sparedText({ topic, isOlder, groups }: SparedTopic): string {
  const why =
    groups.length > 0
      ? `is read by ${groups.join(', ')}`
      : isOlder
        ? 'is older than the queue'
        : 'is read by a group'
  return `${topic} ${why}. If nobody needs it: ${commandLine('topic delete', [topic])}`
}

/** On the standard error output, so that programs which read the table get only its rows. */
function explainStates(command: Command): void {
  if (command.opts().json !== true) process.stderr.write(`\n${STATES_MEAN}\n`)
}
