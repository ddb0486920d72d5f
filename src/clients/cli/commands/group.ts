import { type Command, InvalidArgumentError } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { parseTime } from 'dmq-wire/base/time-text'
import type {
  GroupList,
  GroupView,
  ResetAnswer,
  ResetBody,
  SharePartition,
} from '../../../shared/protocol/rest/group-schemas.ts'
import { isNearRetention } from '../../../shared/protocol/rest/near-retention.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedName, withName } from '../arguments.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { noteSilent } from '../silent-brokers.ts'
import { sheet, table } from '../table.ts'

const SECOND_MS = 1_000

type ResetOptions = {
  readonly to?: string | number
  readonly shift?: number
  readonly topic?: readonly string[]
  readonly yes?: boolean
}

export function group(program: Command): void {
  const group = program
    .command('group')
    .description('consumer groups and share groups: members, offsets and lag')

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list consumer groups and share groups')
    .addHelpText('after', '\nExample:\n  dmq group list')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async ({ client, print, note }) => {
        const answer = await client.call(routes.listGroups)
        noteSilent(note, answer, 'groups')
        print(answer.groups, () => listText(answer))
      })
    })

  withName(clusterOptions(group.command('describe')), '<group>')
    .description('show the members of a group, and its consumer lag in each partition')
    .addHelpText('after', '\nExample:\n  dmq group describe billing')
    .action(async (_name: string, _options: object, command: Command) => {
      const groupId = typedName(command)
      await inSession(command, async ({ client, print }) => {
        const view = await client.call(routes.describeGroup, { params: { groupId } })
        const uncounted = await partitionsWithoutCommit(client, view)
        const rest =
          uncounted === 0
            ? ''
            : `\n\nThe lag does not count ${counted(uncounted, 'partition')} without a commit.`
        print(view, () => `${groupText(view)}${rest}${retentionText(view)}`)
      })
    })

  reset(group)

  withName(clusterOptions(group.command('delete')), '<group>')
    .description('delete a group without members, and its committed offsets')
    .addHelpText('after', '\nExample:\n  dmq group delete billing')
    .action(async (_name: string, _options: object, command: Command) => {
      const groupId = typedName(command)
      await inSession(command, async ({ client, print }) => {
        await client.call(routes.deleteGroup, { params: { groupId } })
        print({ deleted: groupId }, () => `group ${printable(groupId)} is deleted`)
      })
    })
}

function reset(group: Command): void {
  withName(clusterOptions(group.command('reset-offsets')), '<group>')
    .option(
      '--to <place>',
      'earliest, latest, an offset, or a time as 2026-12-24T18:00:00Z or in epoch milliseconds',
      placeOf,
    )
    .option('--shift <n>', 'shift the offsets by this number of records; -10 goes ten back', shiftOf)
    .option(
      '--topic <topic...>',
      'these topics, or partitions as orders:0,3, if not all that the group has read. With them, a new group is created',
    )
    .option('--yes', 'do it')
    .description('preview new committed offsets for a group without members, and reset them with --yes')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq group reset-offsets billing --to earliest\n  dmq group reset-offsets billing --to 2026-12-24T18:00:00Z --topic orders --yes\n  dmq group reset-offsets billing --shift -10 --yes',
    )
    .action(async (_name: string, { to, shift, topic, yes }: ResetOptions, command: Command) => {
      const groupId = typedName(command)
      if (to === undefined && shift === undefined)
        command.error('error: give --to or --shift, to say where the offsets should be')

      const body: ResetBody = {
        dryRun: yes !== true,
        ...(to === undefined ? {} : { to }),
        ...(shift === undefined ? {} : { shift }),
        ...(topic === undefined ? {} : { topics: [...topic] }),
      }

      await inSession(command, async ({ client, print }) => {
        const answer = await client.call(routes.resetGroup, { params: { groupId }, body })
        const note = yes === true ? '' : '\n\nnothing was changed; the same command with --yes does it'
        const created = yes === true ? 'is created' : 'does not exist yet, and would be created'
        const head = answer.isNew === true ? `group ${printable(groupId)} ${created}\n\n` : ''
        print(answer.offsets, () => `${head}${resetText(answer)}${note}`)
      })
    })
}

function placeOf(given: string): string | number {
  const text = given.trim()
  if (/^(earliest|latest)$/i.test(text)) return text.toLowerCase()
  if (/^\d{1,15}$/.test(text)) return Number(text)
  const time = parseTime(text)
  if (time === null)
    throw new InvalidArgumentError('expected earliest, latest, an offset, or a time as 2026-12-24T18:00:00Z')
  return new Date(time).toISOString()
}

function shiftOf(text: string): number {
  if (/^[+-]?\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('expected a number of records, as 10 or -10')
}

function listText({ groups }: GroupList): string {
  if (groups.length === 0) return 'there are no consumer groups'
  const rows = groups.map(({ groupId, state, members, coordinator, protocolType }) => [
    groupId,
    state,
    members,
    coordinator,
    protocolType || 'consumer',
  ])
  return table(['GROUP', 'STATE', 'MEMBERS', 'COORDINATOR', 'TYPE'], rows)
}

/** A topic that the user may not describe, or that is deleted, has none. */
async function partitionsWithoutCommit(client: Session['client'], { offsets }: GroupView): Promise<number> {
  let count = 0
  for (const [name, { length }] of Map.groupBy(offsets, ({ topic }) => topic)) {
    const topic = await client.call(routes.describeTopic, { params: { name } }).catch(() => null)
    count += Math.max(0, (topic?.partitions.length ?? 0) - length)
  }
  return count
}

function groupText({
  groupId,
  state,
  protocol,
  members,
  offsets,
  coordinator,
  lag,
  share,
}: GroupView): string {
  const owners = new Map<string, string>(
    members.flatMap(({ memberId, assignment }) =>
      assignment.flatMap(({ topic, partitions }) =>
        partitions.map(each => [`${topic}-${each}`, memberId] as const),
      ),
    ),
  )

  const head = sheet([
    ['group', groupId],
    ['state', state],
    ['members', members.length],
    ['lag', lag ?? null],
    ['assignor', protocol || null],
    ['coordinator', coordinator],
  ])

  if (share !== undefined) return `${head}\n\n${shareText(share.partitions)}`
  const rows = offsets.map(({ topic, partition, offset, end, lag, lagMs }) => {
    const name = `${topic}-${partition}`
    return [
      name,
      offset,
      end,
      lag,
      lagMs === null ? null : `${Math.round(lagMs / SECOND_MS)} s`,
      owners.get(name) ?? null,
    ]
  })

  if (rows.length === 0) return `${head}\n\nit has committed nothing`
  return `${head}\n\n${table(['PARTITION', 'COMMITTED', 'END', 'LAG', 'BEHIND', 'MEMBER'], rows)}`
}

function shareText(partitions: readonly SharePartition[]): string {
  if (partitions.length === 0) return 'this share group has read nothing'
  const rows = partitions.map(one => [
    `${one.topic}-${one.partition}`,
    one.start,
    one.end,
    one.lag,
    one.available,
    one.running,
    one.waiting,
    one.blocked,
  ])
  return table(['PARTITION', 'START', 'END', 'LAG', 'AVAILABLE', 'ACQUIRED', 'IN BACKOFF', 'BLOCKED'], rows)
}

function retentionText({ losses = [], offsets }: GroupView): string {
  const lost = losses.map(({ topic, partition, offsets }) => [`${topic}-${partition}`, offsets])
  const near = offsets
    .filter(({ retentionUsed }) => isNearRetention(retentionUsed))
    .map(({ topic, partition, retentionUsed }) => [
      `${topic}-${partition}`,
      `${Math.floor(100 * retentionUsed!)} %`,
    ])
  const parts = [
    ['Records were deleted before the group had read them.', 'LOST OFFSETS', lost],
    ['Retention is about to delete records that the group has not read.', 'RETENTION USED', near],
  ] as const
  return parts
    .filter(([, , rows]) => rows.length > 0)
    .map(
      ([fact, column, rows]) =>
        `\n\n${fact} dmq explain group says what to do.\n${table(['PARTITION', column], rows)}`,
    )
    .join('')
}

function resetText({ offsets }: ResetAnswer): string {
  const rows = offsets.map(({ topic, partition, before, after }) => [`${topic}-${partition}`, before, after])
  return table(['PARTITION', 'BEFORE', 'AFTER'], rows)
}
