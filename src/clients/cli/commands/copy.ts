import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseTime as dayIn } from 'dmq-wire/base/time-text'
import { amount, duration, wholeNumber } from '../arguments.ts'
import type { CredentialFlags } from '../login/credentials.ts'
import { tlsOptions } from '../session.ts'

type Pair = readonly [string, string]

export type CopyFlags = CredentialFlags & {
  readonly from: string
  readonly fromConfig?: string
  readonly to?: string
  readonly s3Endpoint?: string
  readonly usersFrom?: string
  readonly topic: readonly string[]
  readonly group: readonly string[]
  readonly shareGroup: readonly string[]
  readonly rename: readonly Pair[]
  readonly config: readonly Pair[]
  readonly replicationFactor?: number
  readonly until?: number
  readonly keep?: number
  readonly bytesPerSecond?: number
  readonly metrics?: URL
  readonly timeout: number
} & Partial<
    Readonly<
      Record<
        | 'dryRun'
        | 'follow'
        | 'finish'
        | 'verify'
        | 'withoutGroups'
        | 'withUsers'
        | 'withoutUsers'
        | 'withDeleted'
        | 'insecure'
        | 'skipLost'
        | 'skipDamaged'
        | 'keepWhileAtSource'
        | 'deleteWhileAtSource'
        | 'acceptRetention'
        | 'json',
        boolean
      >
    >
  >

const EXAMPLES = `
Examples:
  dmq copy --from kafka://prod:9092 --to /backup/prod
  dmq copy --from kafka://prod:9092 --to /backup/prod --keep 30d --dry-run
  dmq copy --from kafka://prod:9092 --to s3://backups/prod --users-from https://prod:9091
  dmq copy --from /backup/prod --to https://new:9091 --finish
  dmq copy --from kafka://old:9092 --to https://new:9091 --follow`

export function copy(program: Command): void {
  const several = <T>(flags: string, purpose: string, read: (text: string) => T[]): Option =>
    new Option(flags, purpose)
      .argParser((text, before: T[]) => [...before, ...read(text)])
      .default([], 'none')
  tlsOptions(program.command('copy'))
    .description(
      'copy topics, records and groups with their offsets: from any Kafka or a backup, to DMQ or a backup',
    )
    .requiredOption('--from <source>', 'kafka://host:9092, or a backup: a folder, or s3://bucket/prefix')
    .option('--from-config <file>', "the properties of a Kafka client, for the source's TLS and login")
    .option(
      '--to <target>',
      'metadata nodes of DMQ as https://host:9091 (http:// without TLS), a folder, or s3://bucket/prefix',
    )
    .option(
      '--s3-endpoint <url>',
      "the server of the bucket (default: AWS_ENDPOINT_URL, the profile's, or Amazon's)",
    )
    .option(
      '--users-from <nodes>',
      'also back up users, roles and ACLs, from these metadata nodes of DMQ; needs an administrator',
    )
    .option(
      '--with-users',
      'restore the users, roles and ACLs of the backup (default, unless --topic is given)',
    )
    .addOption(
      new Option('--without-users', 'back up or restore no users, although the source has some').conflicts([
        'usersFrom',
        'withUsers',
      ]),
    )
    .option('--insecure', 'restore the backup of a secured cluster into one that lets everybody in')
    .option('--with-deleted', 'also restore the topics, queues and records that were deleted on purpose')
    .addOption(
      several('--topic <names>', "only these, or with 'bills.*' all that begin so", text =>
        text.split(',').map(name => name.trim()),
      ).default([], 'all'),
    )
    .addOption(
      several('--group <name>', 'only this group, or prefix; may be given several times', text => [
        text,
      ]).default([], 'all'),
    )
    .addOption(
      several(
        '--share-group <name>',
        'a queue of a backup of 0.8 or older that share consumers read, and that stays a share group; may be given several times',
        text => [text],
      ),
    )
    .addOption(new Option('--without-groups', 'copy no group').conflicts('group'))
    .addOption(several('--rename <old=new>', 'the name of a topic at the target', text => [parsePair(text)]))
    .addOption(
      several('--config <name=value>', 'a config of new topics, in place of that of the source', text => [
        parsePair(text),
      ]),
    )
    .option(
      '-r, --replication-factor <n>',
      'of new topics (default: as at the source, or the default of the target if that is more; no more than there are hosts)',
      wholeNumber,
    )
    .option('--until <time>', 'only records up to this time, such as 2026-12-24T18:00:00Z', parseTime)
    .addOption(
      new Option('--dry-run', 'say what would be copied, and what cannot be').conflicts(['follow', 'finish']),
    )
    .addOption(
      new Option('--follow', 'keep printing new records, until Ctrl-C').conflicts(['finish', 'until']),
    )
    .option('--finish', 'copy the rest, check that nothing is left, and open the topics')
    .addOption(new Option('--verify', 'read a backup through, and copy nothing').conflicts('to'))
    .option(
      '--keep <age>',
      'delete older files of the backup, such as 30d; schedules are compacted, and other compacted topics stay',
      parseAge,
    )
    .option('--keep-while-at-source', 'with --keep: delete no records that the source still has (default)')
    .addOption(
      new Option(
        '--delete-while-at-source',
        'with --keep: also delete records that the source still has',
      ).conflicts('keepWhileAtSource'),
    )
    .option(
      '--skip-damaged',
      'restore what is whole of a damaged or unfinished backup, and print the offsets that are skipped',
    )
    .option('--skip-lost', 'continue although the source has deleted records before they were copied')
    .option('--accept-retention', "continue although the target's retention will delete records")
    .option('--bytes-per-second <n>', 'maximum rate, such as 50MB', parseRate)
    .option('--metrics <host:port>', 'with --follow: serve /metrics there', addressIn)
    .option('--timeout <ms>', 'how long to retry without progress', duration, 30_000)
    .option('--json', 'print JSON')
    .addHelpText('after', EXAMPLES)
    .action(async (flags: CopyFlags, command: Command) => {
      const { mistakeIn } = await import('../copy/copy-line.ts')
      const mistake = mistakeIn(flags)
      if (mistake !== null) command.error(`error: ${mistake}`)
      const { runCommand } = await import('../copy/run-copy.ts')
      await runCommand(flags)
    })
}

function refused(expected: string): never {
  throw new InvalidArgumentError(`Expected ${expected}.`)
}

function parsePair(text: string): Pair {
  const [, name, value] =
    /^\s*([\w.-]+)=([\w.,-]+)\s*$/.exec(text) ?? refused('two words with = between them')
  return [name!, value!]
}

function parseTime(text: string): number {
  const isDay = dayIn(text.slice(0, 10)) !== null
  const time =
    isDay && /^\d{4}-\d\d-\d\d[T ].*(Z|[+-]\d\d:?\d\d)$/i.test(text) ? Date.parse(text) : Number.NaN
  return Number.isNaN(time) ? refused('a time with its zone, such as 2026-12-24T18:00:00Z') : time
}

/** A bare number would be milliseconds, and delete nearly everything. */
function parseAge(text: string): number {
  return /[a-z]\s*$/i.test(text) ? amount(text, 'ms') : refused('an age with its unit, such as 30d')
}

function parseRate(text: string): number {
  return amount(text, 'bytes/s') || refused('more than 0')
}

function addressIn(text: string): URL {
  return (
    (/:\d+$/.test(text) ? URL.parse(`metrics://${text}`) : null) ?? refused('an address such as 0.0.0.0:9100')
  )
}
