import { type Command, Option } from 'commander'
import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { AUDIT_TOPIC, AUDIT_TYPES, type AuditEvent, eventText } from '../../../shared/security/audit-event.ts'
import { type AuditFilter, type AuditSearch, searchesOf } from '../../../shared/security/audit-search.ts'
import { amount, wholeNumber } from '../arguments.ts'
import { printJson, printText } from '../output.ts'
import { RecordStream } from '../records/record-stream.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'

type Flags = AuditFilter & {
  readonly since?: string
  readonly contains?: string
  readonly limit: number
  readonly follow?: boolean
  readonly json?: boolean
}

const ALL = 1_000_000_000
/** An event is stored twice only if the confirmation of its batch was lost, so its copy is never far behind. */
const IDS_MAX = 50_000

const EXAMPLES = `
Examples:
  dmq audit --group billing --type change     # who has reset or deleted this group?
  dmq audit --topic payroll --type read       # who has read this topic?
  dmq audit --user billing --since 2d         # what was done with this user's secret?
  dmq audit --follow --json`

export function audit(program: Command): void {
  clusterOptions(program.command('audit'))
    .description('search the audit log: who did or was refused what, when, and from where')
    .option('--user <name>', 'of this user')
    .addOption(new Option('--topic <name>', 'about this topic').conflicts('group'))
    .option('--group <name>', 'about this group')
    .option('--address <ip>', 'from this address')
    .option('--credential <text>', 'by this secret, token or key, as events name it')
    .addOption(new Option('--type <type>', 'of this type').choices(AUDIT_TYPES))
    .option('--contains <text>', 'with this text anywhere')
    .option('--since <when>', 'an age such as 2d, or a time as 2026-12-24T18:00:00Z', startOf)
    .option('-n, --limit <n>', 'maximum number of the newest events', wholeNumber, 1_000)
    .option('-f, --follow', 'print events as they come, until Ctrl-C')
    .addHelpText('after', EXAMPLES)
    .action((_flags: object, command: Command) => {
      const flags = command.optsWithGlobals<Flags>()
      return inSession(command, session => search(session, flags).catch(explainAbsence))
    })
}

function startOf(text: string): string {
  return /^\d+ ?[a-z]+$/i.test(text.trim()) ? new Date(Date.now() - amount(text, 'ms')).toISOString() : text
}

async function search(session: Session, flags: Flags): Promise<void> {
  const show = (event: AuditEvent): void =>
    flags.json ? printJson(JSON.stringify(event)) : printText(lineOf(event))
  const limit = Math.max(1, flags.limit)
  const seen = new BoundedMap<string, true>(IDS_MAX)
  let count = 0
  const found = await Promise.all(
    searchesOf(flags).map(async one => {
      const last: AuditEvent[] = []
      let at = 0
      for await (const event of eventsOf(session, flags, one, seen))
        if (flags.follow) show(event)
        else last[at++ % limit] = event
      count += at
      return last
    }),
  )

  // Each node brings its events by itself, so the log has them only roughly in order.
  const newest = found
    .flat()
    .sort((a, b) => a.time.localeCompare(b.time))
    .slice(-limit)
  for (const event of newest) show(event)
  if (count === 0 && !flags.follow) session.note('NO_RECORDS', 'no event matches')
  if (count > newest.length)
    session.note('LIMIT', `these are the newest ${newest.length} of ${count} events; --limit shows more`)
}

/** `seen`: the ids of the events that were found before. */
async function* eventsOf(
  session: Session,
  { since, contains, follow }: Flags,
  { where, keeps }: AuditSearch,
  seen: BoundedMap<string, true>,
): AsyncGenerator<AuditEvent> {
  const query = {
    limit: ALL,
    ...(since && { from: since }),
    ...(contains && { filter: contains }),
    ...(where && { where }),
    ...(follow && { live: true }),
  }
  for await (const { value } of new RecordStream(session, AUDIT_TOPIC, query).records()) {
    if (typeof value !== 'string') continue
    const event = JSON.parse(value) as AuditEvent
    if (!keeps(event) || seen.has(event.id)) continue
    seen.set(event.id, true)
    yield event
  }
}

function lineOf(event: AuditEvent): string {
  const { time, node, principal, address, mechanism, credential } = event
  const login = [mechanism, credential].filter(Boolean).join(', ')
  const who =
    address === undefined
      ? (principal ?? node)
      : `${principal ?? 'somebody'} from ${address}${login && ` (${login})`}`
  return printable(`${time}  ${who}  ${eventText(event)}`)
}

function explainAbsence(error: unknown): never {
  if (!(error instanceof RequestFailed && error.code === 'UNKNOWN_TOPIC')) throw error
  throw new RequestFailed(
    error.code,
    'this cluster has no audit log. It needs a mode that is not open (dmq security)',
  )
}
