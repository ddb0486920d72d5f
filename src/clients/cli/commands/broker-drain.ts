import { setTimeout as pause } from 'node:timers/promises'
import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import { requestOf } from 'dmq-wire/rest/request'
import { drainStateText, neededText } from 'dmq-wire/rest/texts/drain-text'
import type { Static } from 'typebox'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { DrainProgressSchema } from '../../../shared/protocol/rest/move-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { readAtController } from '../controller-read.ts'
import { Countdown, remainingText } from '../countdown.ts'
import { clusterOptions, inSession } from '../session.ts'
import { sheet, table } from '../table.ts'

export type Progress = Static<typeof DrainProgressSchema> & { readonly remainingMs?: number | null }

const POLL_MS = 500
/** Time over which the speed of copying is measured, to tell how long the rest takes. */
const LOOK_MS = 1_000
const SHOWN_MAX = 20
const NAMED_MAX = 3

/** Commands that empty a broker: of leaderships, of replicas, of its place in the cluster. */
export function brokerDrain(group: Command): void {
  const drained = [
    {
      name: 'drain',
      begin: routes.drain,
      show: routes.describeDrain,
      what: 'move partition leadership off a broker and give it no new replicas, before maintenance',
    },
    {
      name: 'decommission',
      begin: routes.decommission,
      show: routes.describeDecommission,
      what: 'move all replicas away from a broker, before it is removed',
    },
  ]
  for (const { name, what, begin, show } of drained) {
    clusterOptions(group.command(name))
      .argument('<id>', 'broker id', wholeNumber)
      .description(what)
      .option('--wait', 'wait until it is done and the other replicas are in sync, and show its progress')
      .option('--status', 'only show its progress')
      .addHelpText('after', `\nExamples:\n  dmq broker ${name} 102 --wait\n  dmq broker ${name} 102 --status`)
      .action(
        async (
          brokerId: number,
          { wait, status }: { wait?: boolean; status?: boolean },
          command: Command,
        ) => {
          await inSession(command, async session => {
            const look = (): Promise<Progress> =>
              readAtController(session, requestOf(show, { params: { brokerId } }))
            const first = status ? await look() : await session.client.call(begin, { params: { brokerId } })
            const progress = wait ? await untilDone(look, first) : await withRemaining(look, first)

            session.print(progress, () => progressText(progress))
            // The drain was ended meanwhile, or partitions cannot do without the broker. A script must not stop it then.
            if (wait && (!progress.done || (progress.neededBy?.count ?? 0) > 0)) process.exitCode = 1
          })
        },
      )
  }

  clusterOptions(group.command('undrain'))
    .argument('<id>', 'broker id', wholeNumber)
    .description('end a drain or decommission: the broker takes part again')
    .addHelpText('after', '\nExample:\n  dmq broker undrain 102')
    .action(async (id: number, _options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const params = { brokerId: id }
        const { mode, done } = await client.call(routes.describeDrain, { params })
        const progress = await client.call(routes.undrain, { params })
        const was = mode === 'DECOMMISSION' ? 'decommissioned' : 'drained'
        print(progress, () =>
          mode === null
            ? `broker ${id} was not being drained or decommissioned: nothing was changed`
            : `broker ${id} is no longer ${done ? '' : 'being '}${was}`,
        )
      })
    })

  clusterOptions(group.command('remove'))
    .argument('<id>', 'broker id', wholeNumber)
    .description('remove a broker permanently')
    .option('--force', 'give up the replicas it holds; only while it is OFFLINE')
    .addHelpText('after', '\nExamples:\n  dmq broker remove 102\n  dmq broker remove 102 --force')
    .action(async (id: number, { force }: { force?: boolean }, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const params = { brokerId: id }
        const { status } = await client.call(routes.describeBroker, { params })
        await client.call(routes.unregisterBroker, { params, query: { force } })
        // A running process registers again with its next heartbeat, and takes part as before.
        const lives = status === 'OFFLINE' ? '' : `; it was ${status}: stop it, or it registers again`
        print({ removed: id }, () => `broker ${id} removed${lives}`)
      })
    })
}

async function withRemaining(look: () => Promise<Progress>, first: Progress): Promise<Progress> {
  const left = first.bytesLeft ?? 0
  if (left === 0) return first
  const countdown = new Countdown()
  countdown.remainingMs(left, performance.now())
  await pause(LOOK_MS)
  const next = await look()
  return { ...next, remainingMs: countdown.remainingMs(next.bytesLeft ?? 0, performance.now()) }
}

/** Progress goes to the standard error output as it changes; the result is printed at the end as always. */
async function untilDone(look: () => Promise<Progress>, first: Progress): Promise<Progress> {
  const countdown = new Countdown()
  let progress = first
  let told = ''

  while (progress.mode !== null && (!progress.done || awaitsReplicas(progress))) {
    const remainingMs = countdown.remainingMs(progress.bytesLeft ?? 0, performance.now())
    const text = waitText({ ...progress, remainingMs })
    if (text !== told) process.stderr.write(process.stderr.isTTY ? `\r${text} \x1b[K` : `${text}\n`)
    told = text

    await pause(POLL_MS)
    progress = withoutRise(progress, await look())
  }

  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K')
  return progress
}

/** Scripts stop the broker next. To wait does not help the partitions that always need it. */
function awaitsReplicas({ neededBy }: Progress): boolean {
  return neededBy !== undefined && neededBy.count > neededBy.always
}

/**
 * Keeps `bytesLeft` from rising between two polls. It could rise, because a finished copy is counted again until the
 * broker's next heartbeat reports fewer bytes.
 */
function withoutRise({ bytesLeft }: Progress, now: Progress): Progress {
  return bytesLeft == null || now.bytesLeft == null
    ? now
    : { ...now, bytesLeft: Math.min(bytesLeft, now.bytesLeft) }
}

/** Shows the reason of the first partition that is left, so that users see when something is stuck. */
function waitText({ mode, done, neededBy, leaders, replicas, left, ...copying }: Progress): string {
  if (done) return `waiting for other replicas: ${neededText(neededBy!)}`
  const counted = mode === 'DRAIN' ? leaders : replicas
  const total = Math.max(counted.atStart, counted.left)
  const [first] = left
  const why = first === undefined ? '' : ` (${first.topic}-${first.partition}: ${first.why})`
  const toCopy = copyText(copying)
  return `${total - counted.left} of ${total} moved, ${counted.left} left${toCopy === null ? '' : `, ${toCopy}`}${why}`
}

/** Returns a text such as `1.2 GB to copy, about 3 minutes`; null: nothing is to be copied, or nobody knows. */
function copyText({ bytesLeft, remainingMs }: Pick<Progress, 'bytesLeft' | 'remainingMs'>): string | null {
  if (!bytesLeft) return null
  return [`${sizeText(bytesLeft)} to copy`, remainingText(remainingMs ?? null)]
    .filter(text => text !== null)
    .join(', ')
}

export function progressText({
  brokerId,
  status,
  mode,
  since,
  done,
  state,
  neededBy,
  leaders,
  replicas,
  left,
  ...copying
}: Progress): string {
  if (mode === null) return `broker ${brokerId} is ${status}, and is not drained`

  const toCopy = copyText(copying)
  const head = sheet([
    ['broker', `${brokerId}, ${status}`],
    ['state', `${drainStateText(mode, state ?? (done ? 'DONE' : 'UNDER_WAY'))}; begun ${timeText(since)}`],
    ['leads', `${leaders.left} of ${counted(leaders.atStart, 'partition')}`],
    [
      'holds',
      `${replicas.left} of ${counted(replicas.atStart, 'replica')}${toCopy === null ? '' : `; ${toCopy}`}`,
    ],
  ])
  if (state === 'NEEDED') return `${head}\n\nDo not stop it: ${neededText(neededBy!)}`
  if (left.length === 0) return mode === 'DECOMMISSION' ? `${head}\n\n${removeText(brokerId, status)}` : head

  const reasons = [...Map.groupBy(left, ({ why }) => why)].slice(0, SHOWN_MAX)
  const told = reasons.reduce((sum, [, places]) => sum + places.length, 0)
  const total = mode === 'DRAIN' ? leaders.left : replicas.left
  const more = total > told ? `\nand ${total - told} more` : ''
  return `${head}\n\n${table(['LEFT', 'WHY'], reasons.map(reasonRow))}${more}`
}

function removeText(brokerId: number, status: string): string {
  const remove = `dmq broker remove ${brokerId}`
  return status === 'OFFLINE' ? `It is OFFLINE already: ${remove}` : `Stop it, then: ${remove}`
}

/** One row for each reason, however many partitions share it. */
function reasonRow([why, places]: readonly [string, Progress['left']]): string[] {
  const names = places.slice(0, NAMED_MAX).map(({ topic, partition }) => `${topic}-${partition}`)
  const others = places.length - names.length
  return [`${names.join(', ')}${others === 0 ? '' : ` and ${others} more`}`, why]
}
