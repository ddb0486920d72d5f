import { counted } from 'dmq-wire/base/counted'
import { messageOf } from 'dmq-wire/base/errors'
import { printable } from 'dmq-wire/base/printable'
import { timeText } from 'dmq-wire/base/time-text'
import { sizeText } from '../../../shared/base/size-text.ts'
import { nodeClock } from '../../../shared/io/node-clock.ts'
import { stopThenGiveUp } from '../../../shared/io/repeated-signals.ts'
import { Copy } from '../../copy/copy.ts'
import type { Source, Target } from '../../copy/ends.ts'
import type { FolderSource } from '../../copy/folder/folder-source.ts'
import { WithoutDeleted } from '../../copy/folder/without-deleted.ts'
import { assertNone, runCopy } from '../../copy/run.ts'
import type { CopyFlags } from '../commands/copy.ts'
import { printJson, printText } from '../output.ts'
import { table } from '../table.ts'
import { Ends } from './copy-ends.ts'
import { isBucket, isRestore } from './copy-line.ts'
import { assertUsersAreDecided, type UserCopy, userCopyOf } from './copy-users.ts'
import { ProgressLine, progressOf, serveMetrics } from './progress.ts'

const LOG_MS = 10_000
/** Each round writes an object for every partition with new records, and each write has a price. */
const BUCKET_ROUND_MS = 60_000

/** `flags` have passed `mistakeIn`. */
export async function runCommand(flags: CopyFlags): Promise<void> {
  const shown: { line?: ProgressLine } = {}
  const tell = (message: string): void => {
    shown.line?.hide()
    printNote(flags, message)
  }
  const ends = new Ends(flags, tell)
  try {
    if (flags.to === undefined) return await verify(await ends.backup(), flags)
    const whole = await ends.source()
    const source =
      isRestore(flags) && !flags.withDeleted
        ? await WithoutDeleted.of(whole, flags.topic, { until: flags.until, tell })
        : whole
    const copy = copyOf(source, await ends.target(flags.to), flags, tell)
    const copyUsers = await userCopyOf(whole, ends.stores, flags, tell)
    shown.line = new ProgressLine(copy)
    await run(copy, copyUsers, flags, shown.line)
    await assertUsersAreDecided(whole, flags)
  } finally {
    shown.line?.end()
    await ends.close()
  }
}

function print({ json }: CopyFlags, value: object, lines: readonly string[]): void {
  if (json) printJson(JSON.stringify(value))
  else printText(lines.join('\n'))
}

function printNote({ json }: CopyFlags, message: string): void {
  if (json) printJson(JSON.stringify({ note: { code: 'COPY', message } }), process.stderr)
  else printText(`dmq: ${printable(message)}`, process.stderr)
}

async function verify(backup: FolderSource, flags: CopyFlags): Promise<void> {
  const found = await backup.verify(note => printNote(flags, note))
  assertNone(found.faults)
  print(flags, found, [
    `the backup is whole: ${counted(found.topics, 'topic')}, ${counted(found.records, 'record')}, ${sizeText(found.bytes)}`,
    `It has what its source had at ${timeText(found.wholeAt!)}.`,
  ])
}

function copyOf(source: Source, target: Target, flags: CopyFlags, tell: (note: string) => void): Copy {
  return new Copy(source, target, {
    ...flags,
    topics: flags.topic,
    groups: flags.withoutGroups ? null : flags.group,
    renamed: new Map(flags.rename),
    config: Object.fromEntries(flags.config),
    timeoutMs: flags.timeout,
    shareGroups: flags.shareGroup,
    isFollowing: flags.follow,
    skipsLost: flags.skipLost,
    skipsDamaged: flags.skipDamaged,
    acceptsRetention: flags.acceptRetention,
    clock: nodeClock,
    tell,
  })
}

async function run(
  copy: Copy,
  copyUsers: UserCopy | null,
  flags: CopyFlags,
  line: ProgressLine,
): Promise<void> {
  let users: string | undefined
  const afterRecords = async (): Promise<void> => {
    users = await copyUsers?.()
  }
  const kind = flags.dryRun ? 'dryRun' : flags.finish ? 'finish' : 'once'
  const faults = await (flags.follow
    ? follow(copy, flags, line, afterRecords)
    : runCopy(copy, { kind, afterRecords }))
  line.end()
  if (flags.dryRun) await printPlan(copy, flags)
  else printResult(copy, flags, users)
  assertNone(faults)
}

function printResult(copy: Copy, flags: CopyFlags, users: string | undefined): void {
  const { records, bytes } = copy.totals
  const topics = copy.topics.length
  const groups = copy.groups.length
  const next = flags.finish
    ? 'The topics are open. Restart their clients.'
    : 'The topics take no other records until --finish, or dmq topic promote.'
  print(flags, { ...progressOf(copy), topics, groups, isFinished: flags.finish === true, users }, [
    `copied ${counted(records, 'record')} (${sizeText(bytes)}) of ${counted(topics, 'topic')}, and ${counted(groups, 'group')}`,
    ...(users === undefined ? [] : [users]),
    ...(copy.target.isCluster && topics > 0 ? [next] : []),
  ])
}

async function printPlan(copy: Copy, flags: CopyFlags): Promise<void> {
  const { source, target, outages } = copy
  const topics = copy.topics
    .map(({ source, topic, before }) => ({
      topic: source.name,
      into: topic.name,
      partitions: topic.partitions,
      offsets: source.partitions.reduce((sum, { start, end }) => sum + end - start, 0),
      isNew: before === undefined,
      replicas:
        target.isCluster && before !== undefined ? before.replicationFactor : target.replicasFor(topic),
      sourceReplicas: source.replicationFactor,
    }))
    .sort((a, b) => (a.topic < b.topic ? -1 : 1))
  const groups = copy.groups.map(({ groupId }) => groupId)
  const settings = await outages.retry(() => source.settings())
  print(flags, { topics, groups, settings }, [
    table(
      ['TOPIC', 'PARTITIONS', 'OFFSETS', 'AT THE TARGET', 'REPLICAS'],
      topics.map(one => [
        one.topic,
        one.partitions,
        one.offsets,
        `${one.into}, ${one.isNew ? 'new' : 'goes on'}`,
        one.replicas === one.sourceReplicas
          ? `${one.replicas}`
          : `${one.replicas} (${one.sourceReplicas} at the source)`,
      ]),
    ),
    `\ngroups: ${printable(groups.join(', ')) || 'none'}`,
    ...(settings.length === 0
      ? []
      : [
          '\nACLs, quotas and cluster configs are not applied at the target. As commands:',
          ...settings.map(printable),
        ]),
  ])
}

/** Copies until SIGINT or SIGTERM, and reports the progress meanwhile. */
async function follow(
  copy: Copy,
  flags: CopyFlags,
  line: ProgressLine,
  saveUsers: () => Promise<void>,
): Promise<string[]> {
  const ending = new AbortController()
  let lookedAt = 0
  const onSignal = stopThenGiveUp(
    () => ending.abort(),
    () => process.exit(130),
  )
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, onSignal)
  const metrics = flags.metrics && (await serveMetrics(copy, flags.metrics, () => lookedAt))
  // One round may take hours.
  const reporting = setInterval(() => {
    if (!flags.json && copy.totals.records > 0) line.log()
  }, LOG_MS)
  let saving = Promise.resolve()
  const onRound = (withGroups: boolean): void => {
    if (withGroups)
      saving = saving
        .then(saveUsers)
        .catch(error => copy.options.tell(`users are not saved: ${messageOf(error)}`))
    if (lookedAt === 0 && !flags.json) line.log()
    lookedAt = Date.now()
    if (withGroups && flags.json) printJson(JSON.stringify(progressOf(copy)))
  }
  try {
    const roundMs = isBucket(flags.to!) ? BUCKET_ROUND_MS : undefined
    const faults = await runCopy(copy, { kind: 'follow', signal: ending.signal, onRound, roundMs })
    await saving.then(saveUsers)
    return faults
  } finally {
    clearInterval(reporting)
    metrics?.close().closeAllConnections()
  }
}
