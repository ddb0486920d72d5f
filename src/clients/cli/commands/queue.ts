import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import { counted } from '../../../shared/base/counted.ts'
import { durationText } from '../../../shared/base/duration.ts'
import { printable } from '../../../shared/base/printable.ts'
import { redriveAll } from '../../../shared/protocol/rest/queue-counts.ts'
import type { CreatedQueue, CreateQueueBody, JobState } from '../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import { RequestFailed } from '../../../shared/protocol/rest/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { duration, wholeNumber } from '../arguments.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import {
  jobsText,
  lettersText,
  queuesText,
  queueText,
  redrivenText,
  STATES_MEAN,
} from '../queues/queue-texts.ts'
import { clusterOptions, inSession } from '../session.ts'
import { noteSilent } from '../silent-brokers.ts'
import { jobCommands } from './queue-jobs.ts'
import { scheduleCommands } from './queue-schedule.ts'
import { configEntry } from './topic.ts'

const UNCHANGED = 'nothing was changed; the same command with --yes does it'
const STATES = ['available', 'running', 'waiting', 'blocked', 'dying', 'dead']

export function queue(program: Command): void {
  const group = program
    .command('queue')
    .description('job queues: create them, send jobs, and inspect, pause or redrive them')
  create(group)
  look(group)
  jobCommands(group)
  scheduleCommands(group)
  pause(group)
  redrive(group)
  purge(group)
  remove(group)
}

type CreateFlags = Omit<CreateQueueBody, 'name'> & {
  readonly lock?: number
  readonly backoffFirst?: number
  readonly backoffMax?: number
}

function create(group: Command): void {
  queueCommand(
    group,
    'create',
    'create a queue, or change the given settings of an existing one',
    'emails',
    'webhooks -p 6 --attempts 10 --backoff-max 1h --order key',
    'invoices --topic orders --from latest',
  )
    .option(
      '-p, --partitions <n>',
      'of a new topic (default: num.partitions of dmq config, or 1)',
      wholeNumber,
    )
    .option(
      '-r, --replication-factor <n>',
      'of new topics (default: 3, or as many as there are brokers)',
      wholeNumber,
    )
    .option('--topic <topic>', "the topic that holds its jobs (default: the queue's name)")
    .addOption(
      new Option('--from <place>', 'latest: skip the existing records of the topic').choices([
        'earliest',
        'latest',
      ]),
    )
    .option(
      '--attempts <n>',
      'maximum attempts before a job goes to the dead-letter queue (default: 5)',
      wholeNumber,
    )
    .option(
      '--lock <duration>',
      'lock duration (visibility timeout): a job is redelivered if its worker is silent for this long (default: 30s)',
      duration,
    )
    .addOption(
      new Option('--backoff <mode>', 'how the retry delay grows (default: exponential)').choices([
        'off',
        'fixed',
        'exponential',
      ]),
    )
    .option('--backoff-first <duration>', 'the first retry delay (default: 2s)', duration)
    .option('--backoff-max <duration>', 'the maximum retry delay (default: 1m)', duration)
    .addOption(new Option('--order <order>', 'key: one job at a time for each key').choices(['none', 'key']))
    .option('-c, --config <key=value>', 'a config of the share group; may be repeated', configText, {})
    .option('--topic-config <key=value>', 'a config of the topic; may be repeated', configText, {})
    .action(
      onQueue<CreateFlags>(async ({ client, print }, name, flags) => {
        const { topic, partitions, replicationFactor, from, attempts, backoff, order, config, topicConfig } =
          flags
        const body = {
          name,
          topic,
          partitions,
          replicationFactor,
          from,
          attempts,
          lockMs: flags.lock,
          backoff,
          backoffMs: flags.backoffFirst,
          backoffMaxMs: flags.backoffMax,
          order,
          config,
          topicConfig,
        }
        const created = await client.call(routes.createQueue, { body })
        print(created, () => createdText(created))
      }),
    )
}

/** A new queue has nothing to return to a default, so an empty value is the empty text. */
function configText(text: string, before: Record<string, string>): Record<string, string> {
  const entries = Object.entries(configEntry(text, before))
  return Object.fromEntries(entries.map(([key, value]) => [key, value ?? '']))
}

function createdText({ name, isNew, createdTopics, attempts, retryMs, letterTopic }: CreatedQueue): string {
  const topics = createdTopics.length === 0 ? '' : `; new topics: ${createdTopics.join(', ')}`
  const head = `queue ${name} ${isNew ? 'created' : 'exists, and has the settings that were given'}${topics}`
  if (attempts === undefined || retryMs === undefined) return head
  const time = retryMs === 0 ? '' : ` over about ${durationText(retryMs)}`
  const end = letterTopic === null ? 'is dropped' : `goes to ${letterTopic}`
  return `${head}\na failing job gets ${counted(attempts, 'attempt')}${time}, and then ${end}. --attempts and --backoff-max change that`
}

type JobsFlags = {
  readonly state?: JobState | 'dead'
  readonly partition?: number
  readonly from?: number
  readonly limit: number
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

  queueCommand(
    group,
    'jobs',
    'list unfinished or dead jobs, without locking them',
    'emails',
    'emails --state dead',
  )
    .addOption(
      new Option(
        '--state <state>',
        'only jobs in this state; waiting: in a retry delay; dead: failed its last attempt, and is in the dead-letter queue',
      ).choices(STATES),
    )
    .option('-p, --partition <n>', 'only in this partition', wholeNumber)
    .option(
      '--from <offset>',
      'the first offset; for dead jobs, an offset in the dead-letter queue',
      wholeNumber,
    )
    .option('-n, --limit <n>', 'maximum number of jobs, up to 1000', wholeNumber, 100)
    .action(
      onQueue<JobsFlags>(async ({ client, print, note }, groupId, { state, partition, from, limit }) => {
        const [params, query] = [{ groupId }, { partition, from, limit }]
        const answer =
          state === 'dead'
            ? await client.call(routes.listLetters, { params, query })
            : await client.call(routes.listJobs, { params, query: { ...query, state } })
        if ('jobs' in answer) print(answer.jobs, () => jobsText(answer.jobs))
        else print(answer.letters, () => lettersText(answer.letters))
        if (state === undefined && 'jobs' in answer && answer.jobs.length === 0)
          note(
            'NO_JOBS',
            'no job is unfinished. --state dead lists those that have failed their last attempt',
          )
        if (answer.hasMore)
          note('MORE_JOBS', 'there are more; see them with --limit, or --partition and --from')
      }),
    )
}

function pause(group: Command): void {
  for (const [verb, route, description] of [
    ['pause', routes.pauseQueue, 'stop delivering jobs; running jobs finish, and sends are still accepted'],
    ['resume', routes.resumeQueue, 'resume delivering the jobs of a paused queue'],
  ] as const)
    queueCommand(group, verb, description, 'emails').action(
      onQueue(async ({ client, print }, groupId) => {
        // With a key, a request that arrives after its own repeat does not undo a later command.
        const headers = { 'idempotency-key': randomUUID() }
        const { body: answer } = await client.exchange({
          ...requestOf(route, { params: { groupId } }),
          headers,
        })
        print(answer, () => `queue ${printable(groupId)} is ${verb}d`)
      }),
    )
}

function redrive(group: Command): void {
  queueCommand(
    group,
    'redrive',
    'retry the jobs in the dead-letter queue, each with all its attempts',
    'emails',
    'emails --append',
  )
    .option(
      '--append',
      'if retention has deleted the original record of a job, send its dead letter as a new job',
    )
    .action(
      onQueue<{ readonly append?: boolean }>(async ({ client, print }, groupId, { append }) => {
        const sums = await redriveAll(next =>
          client.call(routes.redriveQueue, {
            params: { groupId },
            body: { append, next: next ?? undefined },
          }),
        )
        const { stalled, next: _, ...counts } = sums
        if (stalled === null) return print(counts, () => redrivenText(groupId, sums))
        const done = counted(sums.reopened + sums.appended, 'job')
        throw new RequestFailed('OVERLOADED', `${done} redriven, but ${stalled}. Run it again later`, counts)
      }),
    )
}

function purge(group: Command): void {
  queueCommand(
    group,
    'purge',
    'delete all unfinished and delayed jobs, with --yes',
    'emails --yes',
    'emails --dead --yes',
  )
    .option('--dead', 'delete the dead jobs instead')
    .option('--yes', 'do it')
    .action(
      onQueue<{ readonly dead?: boolean; readonly yes?: boolean }>(
        async ({ client, print }, groupId, { dead = false, yes = false }) => {
          const answer = await client.call(routes.purgeQueue, {
            params: { groupId },
            body: { dead, dryRun: !yes },
          })
          const what = dead
            ? counted(answer.dead, 'dead job')
            : `${counted(answer.jobs, 'unfinished job')} and ${counted(answer.scheduled, 'scheduled job')}`
          print({ ...answer, isDone: yes }, () =>
            yes ? `${what} dropped` : `${what} would be dropped\n\n${UNCHANGED}`,
          )
        },
      ),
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
    .option('--keep-topics', 'delete only the share group and its configs')
    .option('--yes', 'do it')
    .action(
      onQueue<{ readonly keepTopics?: boolean; readonly yes?: boolean }>(
        async ({ client, print }, groupId, { keepTopics, yes = false }) => {
          const query = { keepTopics, validateOnly: !yes }
          const answer = await client.call(routes.deleteQueue, { params: { groupId }, query })
          const { deletedTopics: gone, keptTopics: kept } = answer
          const lines = [
            `queue ${printable(groupId)} ${yes ? 'is' : 'would be'} deleted`,
            ...(gone.length === 0 ? [] : [`with all records of: ${gone.join(', ')}`]),
            ...(kept.length === 0 ? [] : [`topics that stay: ${kept.join(', ')}`]),
            ...(yes ? [] : ['', UNCHANGED]),
          ]
          print({ ...answer, isDone: yes }, () => lines.join('\n'))
        },
      ),
    )
}

/** On the standard error output, so that programs which read the table get only its rows. */
function explainStates(command: Command): void {
  if (command.opts().json !== true) process.stderr.write(`\n${STATES_MEAN}\n`)
}
