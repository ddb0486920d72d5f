import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import { FatalError } from 'dmq-wire/base/errors'
import { isJson } from 'dmq-wire/base/json-text'
import { printable } from 'dmq-wire/base/printable'
import { timeText } from 'dmq-wire/base/time-text'
import { atPresentVersion } from 'dmq-wire/rest/client/move-job'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { OUTCOMES_MAX } from 'dmq-wire/rest/job-limits'
import type { RepeatView } from 'dmq-wire/rest/schedule-schemas'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import { outcomesQueryOf, unknownRepeat } from '../../../shared/protocol/rest/client/repeat-calls.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { repeatsText, type ShownRepeat } from '../queues/job-texts.ts'
import { inSchedule, onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import type { Header } from '../records/line-records.ts'
import type { Session } from '../session.ts'
import { headerOf } from './produce.ts'

type RepeatFlags = {
  readonly value?: string
  readonly key?: string
  readonly header: readonly Header[]
  readonly cron?: string
  readonly zone?: string
  readonly every?: string
  readonly overlap?: 'skip' | 'allow'
}

export function cron(program: Command): void {
  const group = program.command('cron').description('repeating jobs: set, list, run, pause and delete them')
  setCommand(group)
  listCommand(group)
  runCommand(group)
  pauseCommands(group)
  deleteCommand(group)
}

function setCommand(group: Command): void {
  queueCommand(
    group,
    'set',
    'define a repeating job (a cron job), or change it: what is left out stays as it is',
    `reports daily --cron '30 2 * * *' --zone Europe/Berlin --value '{"kind":"sales"}'`,
    'reports poll --every 5m',
  )
    .argument('<name>', 'the id of each of its runs')
    .option('--cron <pattern>', 'minute, hour, day, month and weekday; or a shortcut such as @daily')
    .option('--zone <name>', 'the time zone of the pattern, such as Europe/Berlin (default: UTC)')
    .option('--every <duration>', 'an interval in the place of a pattern, such as 5m')
    .addOption(
      new Option(
        '--overlap <rule>',
        'skip, the default: leave a run out while the last one is unfinished',
      ).choices(['skip', 'allow']),
    )
    .option('--value <json>', 'the job (default: {})')
    .option('-k, --key <text>', 'its key')
    .option('-H, --header <name=value>', 'a header; may be repeated', headerOf, [])
    .action(
      onQueue<RepeatFlags>(async (session, queue, flags, { args: [, name] }) => {
        if (flags.value !== undefined && !isJson(flags.value))
          session.note('DOUBTFUL_LINE', 'the value is not valid JSON, and workers of dmq-queue reject it')
        const client = await storageClient(session)
        const defined = await inSchedule(queue, async topic => {
          const body = {
            name: name!,
            ...definitionOf(flags, await repeatBefore(session, { topic, name: name! })),
          }
          return atPresentVersion(version =>
            client.call(routes.defineRepeat, { params: { topic }, body: { ...body, version } }),
          )
        })
        const head = `the repeating job ${printable(name!)} is ${defined.isChanged ? 'defined' : 'unchanged'}. ${defined.isPaused ? 'It is paused. After dmq cron resume, its' : 'Its'} next runs:`
        session.print(defined, () =>
          [head, ...defined.nextRuns.map(time => `  ${timeText(time)}`)].join('\n'),
        )
      }),
    )
}

/** Undefined: there is none. */
async function repeatBefore(
  session: Session,
  { topic, name }: Record<'topic' | 'name', string>,
): Promise<RepeatView | undefined> {
  const client = await storageClient({ ...session, client: session.verbatim })
  const listed = await client.call(routes.listRepeats, { params: { topic }, query: { name } })
  return listed.repeats[0]
}

function definitionOf(flags: RepeatFlags, before: RepeatView | undefined) {
  if (before?.job === null && flags.value === undefined)
    throw new FatalError(
      'this user may not read the job that is defined, so it cannot be kept. Give --value, with its --key and headers',
    )
  const hasTime = (flags.cron ?? flags.every) !== undefined
  const cron = hasTime ? flags.cron : (before?.cron ?? undefined)
  return {
    value: flags.value ?? (before?.job ? before.job.value : '{}'),
    key: flags.key ?? before?.job?.key,
    headers: flags.header.length > 0 ? flags.header : (before?.job?.headers ?? []),
    cron,
    zone: flags.zone ?? (cron === undefined ? undefined : (before?.zone ?? undefined)),
    every: hasTime ? flags.every : (before?.everyMs ?? undefined),
    overlap: flags.overlap ?? before?.overlap,
  }
}

function listCommand(group: Command): void {
  queueCommand(
    group,
    'list',
    'list the repeating jobs, with their next and skipped runs, and how the last one has ended',
    'reports',
  ).action(
    onQueue(async (session, queue) => {
      const client = await storageClient(session)
      const all: RepeatView[] = []
      let after: number | undefined
      do {
        const page = await inSchedule(queue, topic =>
          client.call(routes.listRepeats, { params: { topic }, query: { after } }),
        )
        all.push(...page.repeats)
        after = page.next ?? undefined
      } while (after !== undefined)
      all.sort((a, b) => (a.name < b.name ? -1 : 1))
      const shown = await withOutcomes(client, queue, all)
      session.print(shown, () => repeatsText(shown))
    }),
  )
}

function runCommand(group: Command): void {
  queueCommand(group, 'run', 'run a repeating job now, beside its usual times', 'reports daily')
    .argument('<name>')
    .action(
      onQueue(async (session, queue, _flags, { args: [, name] }) => {
        const client = await storageClient(session)
        const body = { name: name!, requestId: randomUUID() }
        await changeRepeat(client, { queue, name: name! }, (topic, which) =>
          client.call(routes.runRepeat, { params: { topic }, body: { ...body, ...which } }),
        )
        session.print({ due: name }, () => `a run of ${printable(name!)} is due now`)
      }),
    )
}

function deleteCommand(group: Command): void {
  queueCommand(
    group,
    'delete',
    'delete a repeating job; its runs that are in the queue stay',
    'reports daily',
  )
    .argument('<name>')
    .action(
      onQueue(async (session, queue, _flags, { args: [, name] }) => {
        const client = await storageClient(session)
        const wasRepeating = await changeRepeat(
          client,
          { queue, name: name! },
          async (topic, which, isBullmq) => {
            const answer = await client.call(routes.stopRepeat, {
              params: { topic },
              body: { ...which, ...(isBullmq && { isBullmq }) },
            })
            return answer.wasRepeating || which.version > 0
          },
        )
        if (!wasRepeating) throw unknownRepeat(queue, name!)
        session.print({ stopped: name }, () => `${printable(name!)} repeats no more`)
      }),
    )
}

function pauseCommands(group: Command): void {
  for (const [verb, route, description] of [
    [
      'pause',
      routes.pauseRepeat,
      'leave out the runs of a repeating job, also if an application defines it again',
    ],
    ['resume', routes.resumeRepeat, 'let a paused repeating job run again, from its next time on'],
  ] as const)
    queueCommand(group, verb, description, 'reports daily')
      .argument('<name>')
      .action(
        onQueue(async (session, queue, _flags, { args: [, name] }) => {
          const client = await storageClient(session)
          const answer = await changeRepeat(client, { queue, name: name! }, (topic, which) =>
            client.call(route, { params: { topic }, body: which }),
          )
          session.print(answer, () => `the repeating job ${printable(name!)} is ${verb}d`)
        }),
      )
}

function changeRepeat<T>(
  client: RestClient,
  { queue, name }: { readonly queue: string; readonly name: string },
  change: (schedule: string, which: { name: string; version: number }, isBullmq: boolean) => Promise<T>,
): Promise<T> {
  return inSchedule(queue, async topic => {
    const listed = await client
      .call(routes.listRepeats, { params: { topic }, query: { name } })
      .catch(asFailure)
    // The change then names the permission that it needs.
    if (listed instanceof RequestFailed && listed.code !== 'TOPIC_AUTHORIZATION_FAILED') throw listed
    const isBullmq = !(listed instanceof RequestFailed) && listed.repeats[0]?.isBullmq === true
    return atPresentVersion(version => change(topic, { name, version }, isBullmq))
  })
}

/** Who may only send is not told how runs have ended. The list is worth having without that. */
async function withOutcomes(
  client: RestClient,
  groupId: string,
  all: readonly RepeatView[],
): Promise<ShownRepeat[]> {
  const shown: ShownRepeat[] = all.map(one => ({ ...one, lastOutcome: null }))
  const begun = shown.filter(({ lastRun }) => lastRun !== null)
  for (let i = 0; i < begun.length; i += OUTCOMES_MAX) {
    const some = begun.slice(i, i + OUTCOMES_MAX)
    const query = outcomesQueryOf(some.map(({ lastRun }) => lastRun!))
    const answer = await client
      .call(routes.showOutcomesAtStorage, { params: { groupId }, query })
      .catch(asFailure)
    if (answer instanceof RequestFailed) break
    for (const [j, one] of some.entries()) one.lastOutcome = answer.jobs[j]!.outcome
  }
  return shown
}
