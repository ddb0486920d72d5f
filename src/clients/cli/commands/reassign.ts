import { Argument, type Command, InvalidArgumentError } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { Static } from 'typebox'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { CopyList } from '../../../shared/protocol/rest/log-schemas.ts'
import type {
  MoveThrottleState,
  ReassignmentList,
  ReassignmentsAnswer,
} from '../../../shared/protocol/rest/move-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { TopicView } from '../../../shared/protocol/rest/schemas.ts'
import { amount, wholeNumber } from '../arguments.ts'
import { brokerList, partitionName, partitionNames } from '../partition-name.ts'
import { inOurWords } from '../remedies.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { table } from '../table.ts'

type Move = Static<typeof ReassignmentList>['reassignments'][number]
type Copy = CopyList['copies'][number]
type Result = ReassignmentsAnswer['results'][number]
type Outcome = NonNullable<Result['outcome']>

const OUTCOMES = {
  MOVING: 'begun',
  WAITING: 'waits',
  GIVEN_UP: 'given up meanwhile',
  DONE: 'done: nothing had to be copied',
  UNCHANGED: 'nothing to do: it is so, or is to be, already',
} as const satisfies Record<Outcome, string>

export function reassign(program: Command): void {
  const group = program.command('reassign').description('move replicas of partitions to other brokers')

  clusterOptions(group.command('start'))
    .argument('<moves...>', 'as orders-3=101,102,104', moves)
    .description('start reassignments: PARTITION=BROKERS, the preferred leader first')
    .addHelpText('after', '\nExample:\n  dmq reassign start orders-3=101,102,104 orders-4=102,104,101')
    .action(async (body: PlannedMove[], _options: object, command: Command) => {
      await inSession(command, async session => {
        const { client, print } = session
        const before = await replicasOf(session, body)
        const answer = await client.call(routes.alterReassignments, { body })
        print(answer, () => [startedText(body, before, answer.results), ...(answer.notes ?? [])].join('\n\n'))
        if (answer.results.some(({ error }) => error !== undefined)) process.exitCode = 1
      })
    })

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list running and queued reassignments, and what each waits for')
    .addHelpText('after', '\nExample:\n  dmq reassign list')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const { reassignments } = await client.call(routes.listReassignments)
        // Only the controller tells the copies, and the moves are worth showing without one.
        const { copies } = await client.call(routes.listCopies).catch(() => ({ copies: [] }))

        const isOf =
          ({ topic, partition }: Move) =>
          (copy: Copy) =>
            copy.topic === topic && copy.partition === partition
        const moves = reassignments.map(move => ({ ...move, copies: copies.filter(isOf(move)) }))
        print(moves, () => movesText(moves))
      })
    })

  throttle(group)

  clusterOptions(group.command('cancel'))
    .argument('<partitions...>', 'as orders-3', partitionNames)
    .description('cancel reassignments, and return to the previous replicas')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq reassign cancel orders-3\n  dmq reassign cancel orders-3 orders-4',
    )
    .action(async (partitions: TopicPartition[], _options: object, command: Command) => {
      await inSession(command, session => cancel(session, partitions))
    })
}

type Throttle = Static<typeof MoveThrottleState>
type Limits = { reset?: boolean; bytesPerSecond?: number | 'none' }

function throttle(group: Command): void {
  const limit = new Argument('[n]', 'maximum concurrent reassignments; 0: start no more').argParser(atATime)
  clusterOptions(group.command('throttle'))
    .addArgument(limit)
    .description('show or change how many partitions are moved at a time, and how fast')
    .option('--reset', 'as many at a time as the metadata nodes are configured for (reassignment.max-moves)')
    .option(
      '--bytes-per-second <n>',
      'replication throttle for reassignments, per storage node and direction; none: no limit',
      rate,
    )
    .addHelpText(
      'after',
      '\nExamples:\n  dmq reassign throttle\n  dmq reassign throttle 5\n  dmq reassign throttle 0    # moves that have begun go on\n  dmq reassign throttle --reset\n  dmq reassign throttle --bytes-per-second 50MB',
    )
    .action(async (n: number | undefined, options: Limits, command: Command) => {
      if (n !== undefined && options.reset === true)
        command.error('error: give a number, or --reset, not both')

      const body = limitsOf(n, options)
      await inSession(command, async ({ client, print }) => {
        const state = await (Object.keys(body).length > 0
          ? client.call(routes.setThrottle, { body })
          : client.call(routes.describeThrottle))
        print(state, () => throttleText(state))
      })
    })
}

function limitsOf(n: number | undefined, { reset, bytesPerSecond }: Limits) {
  return {
    ...(n === undefined && reset !== true ? {} : { movesMax: n ?? null }),
    ...(bytesPerSecond === undefined
      ? {}
      : { moveBytesPerSecond: bytesPerSecond === 'none' ? null : bytesPerSecond }),
  }
}

function rate(text: string): number | 'none' {
  if (text.toLowerCase() === 'none') return 'none'
  const bytes = amount(text, 'bytes/s')
  if (bytes > 0) return bytes
  throw new InvalidArgumentError('more than 0 is expected, or none. dmq reassign throttle 0 pauses moves.')
}

function atATime(text: string): number {
  const moves = wholeNumber(text)
  if (moves <= 10_000) return moves
  throw new InvalidArgumentError('0 to 10000 is expected.')
}

function throttleText({
  movesMax,
  setBy,
  moving,
  waiting,
  operatorsWait,
  moveBytesPerSecond,
}: Throttle): string {
  const by = setBy === 'OPERATOR' ? 'dmq reassign throttle' : 'reassignment.max-moves'
  const limit = movesMax === 0 ? 'no more moves begin' : `at most ${counted(movesMax, 'move')} at a time`
  const speed =
    moveBytesPerSecond === null ? '' : `; at most ${counted(moveBytesPerSecond, 'byte')} per second`
  const state = `${limit} (${by}); ${moving} under way, ${waiting} waiting${speed}`
  if (operatorsWait) return state
  return `${state}. Moves that you start do not wait below level 4 of metadata.version: dmq features upgrade raises it`
}

/** Cancels each move by itself: if one is over already, the others are cancelled all the same. */
async function cancel({ client, print }: Session, partitions: readonly TopicPartition[]): Promise<void> {
  const cancelled: string[] = []
  const refused: RequestFailed[] = []
  for (const { topic, partition } of partitions) {
    try {
      await client.call(routes.cancelReassignment, { params: { topic, partition } })
      cancelled.push(`${topic}-${partition}`)
    } catch (error) {
      if (!(error instanceof RequestFailed) || !OF_ONE_MOVE.has(error.code)) throw error
      refused.push(error)
    }
  }

  if (cancelled.length > 0) {
    const answer = partitions.length === 1 ? { cancelled: cancelled[0] } : { cancelled }
    print(answer, () => cancelled.map(name => `the move of ${name} is cancelled`).join('\n'))
  }

  const [first] = refused
  if (first === undefined) return
  throw new RequestFailed(first.code, refused.map(({ message }) => message).join('\n'), first.details)
}

/** Errors that concern one partition, and leave the others as they are. */
const OF_ONE_MOVE: ReadonlySet<string> = new Set([
  'NO_REASSIGNMENT_IN_PROGRESS',
  'UNKNOWN_TOPIC',
  'UNKNOWN_PARTITION',
])

export type PlannedMove = TopicPartition & { readonly replicas: number[] }

export function moves(text: string, before: readonly PlannedMove[] = []): PlannedMove[] {
  return [...before, move(text)]
}

function move(text: string): PlannedMove {
  const [name, brokers, ...rest] = text.split('=')
  if (brokers === undefined || rest.length > 0)
    throw new InvalidArgumentError(`${JSON.stringify(text)} is not a move; orders-3=101,102,104 is expected.`)
  return { ...partitionName(name!), replicas: brokerList(brokers) }
}

/** Returns the present replicas of partitions; null: there is no such partition, which the server will say. Sends one request for each topic. */
async function replicasOf(
  { client }: Session,
  moves: readonly PlannedMove[],
): Promise<(readonly number[] | null)[]> {
  const topics = new Map<string, TopicView | null>()
  for (const topic of new Set(moves.map(move => move.topic))) {
    topics.set(
      topic,
      await client.call(routes.describeTopic, { params: { name: topic } }).catch(unknownIsNull),
    )
  }
  return moves.map(({ topic, partition }) => topics.get(topic)?.partitions[partition]?.replicas ?? null)
}

function unknownIsNull(error: unknown): null {
  if (error instanceof RequestFailed && error.code.startsWith('UNKNOWN_')) return null
  throw error
}

/** Shows which moves were begun, from where to where, and how to follow them. */
function startedText(
  moves: readonly PlannedMove[],
  before: readonly (readonly number[] | null)[],
  results: readonly Result[],
): string {
  const rows = results.map(({ topic, partition, outcome = 'MOVING', error }, i) => [
    `${topic}-${partition}`,
    before[i]?.join() ?? null,
    moves[i]!.replicas.join(),
    error === undefined ? OUTCOMES[outcome] : inOurWords(error).message,
  ])
  const begun = table(['PARTITION', 'FROM', 'TO', 'RESULT'], rows)

  const goingOn = results.filter(({ outcome }) => outcome === 'MOVING' || outcome === 'WAITING').map(nameOf)
  if (goingOn.length === 0) return begun
  const [one] = goingOn
  return (
    `${begun}\n\n${begunText(results)} dmq reassign list shows what each still waits for, ` +
    `and nothing when all are done; ${commandLine('reassign cancel', [one!])} takes ${goingOn.length === 1 ? 'it' : 'one'} back.`
  )
}

function begunText(results: readonly Result[]): string {
  const count = (wanted: Outcome): number => results.filter(({ outcome }) => outcome === wanted).length
  const moving = count('MOVING')
  const waiting = count('WAITING')
  if (waiting === 0) return `${counted(moving, 'move')} under way.`
  return moving === 0
    ? `${counted(waiting, 'move')} waiting.`
    : `${counted(moving, 'move')} under way, ${waiting} waiting.`
}

function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

function movesText(moves: readonly (Move & { readonly copies: readonly Copy[] })[]): string {
  const rows = moves.map(move => [
    `${move.topic}-${move.partition}`,
    move.replicas.join(','),
    move.target.join(','),
    move.cause,
    move.state,
    copiedText(move.copies),
    timeText(move.startedAt),
    move.waitsFor.join('; '),
  ])
  return table(['PARTITION', 'REPLICAS', 'TARGET', 'CAUSE', 'STATE', 'COPIED', 'SINCE', 'WAITS FOR'], rows)
}

/** Shows how much was copied of all new replicas of a partition. */
function copiedText(copies: readonly Copy[]): string | null {
  const bytes = copies.reduce((sum, copy) => sum + copy.bytes, 0)
  const left = copies.reduce((sum, copy) => sum + copy.bytesLeft, 0)
  return bytes === 0 ? null : `${sizeText(Math.max(0, bytes - left))} of ${sizeText(bytes)}`
}
