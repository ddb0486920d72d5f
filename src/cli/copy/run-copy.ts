import { setTimeout as pause } from 'node:timers/promises'
import { counted } from '../../base/counted.ts'
import { FatalError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { sizeText } from '../../base/size-text.ts'
import { Copy } from '../../transfer/copy.ts'
import type { Source } from '../../transfer/ends.ts'
import { FolderSource } from '../../transfer/folder/folder-source.ts'
import { GaveUp } from '../../transfer/patience.ts'
import type { CopyFlags } from '../commands/copy.ts'
import { printJson, printText } from '../output.ts'
import { table } from '../table.ts'
import { backupAt, sourceOf, targetOf } from './copy-ends.ts'
import { ProgressLine, progressOf, serveMetrics } from './progress.ts'

const ROUND_MS = 1_000
const GROUPS_MS = 10_000
const LOG_MS = 10_000
const NAMED_MAX = 20

/** `flags` have passed `mistakeIn`. */
export async function runCopy(flags: CopyFlags): Promise<void> {
  if (flags.to === undefined) return verify(flags)
  const source = await sourceOf(flags)
  try {
    await copyTo(flags.to, source, flags)
  } finally {
    source.close()
  }
}

function print({ json }: CopyFlags, value: object, lines: readonly string[]): void {
  if (json) printJson(JSON.stringify(value))
  else printText(lines.join('\n'))
}

function fail(faults: readonly string[]): void {
  const more = faults.length > NAMED_MAX ? `; and ${faults.length - NAMED_MAX} more` : ''
  if (faults.length > 0) throw new FatalError(`${faults.slice(0, NAMED_MAX).join('; ')}${more}`)
}

async function verify(flags: CopyFlags): Promise<void> {
  const backup = await backupAt(flags.from)
  const found = await backup.verify().finally(() => backup.close())
  fail(found.faults)
  print(flags, found, [
    `the backup is whole: ${counted(found.topics, 'topic')}, ${counted(found.records, 'record')}, ${sizeText(found.bytes)}`,
  ])
}

async function copyTo(to: string, source: Source, flags: CopyFlags): Promise<void> {
  const { target, lock } = await targetOf(to, flags)
  const tell = (message: string): void => {
    line.hide()
    if (flags.json) printJson(JSON.stringify({ note: { code: 'COPY', message } }), process.stderr)
    else printText(`dmq: ${printable(message)}`, process.stderr)
  }
  const copy = new Copy(source, target, {
    ...flags,
    topics: flags.topic,
    groups: flags.withoutGroups ? null : flags.group,
    renamed: new Map(flags.rename),
    config: Object.fromEntries(flags.config),
    timeoutMs: flags.timeout,
    isFollowing: flags.follow,
    skipsLost: flags.skipLost,
    acceptsRetention: flags.acceptRetention,
    now: Date.now,
    tell,
  })
  const line = new ProgressLine(copy)
  try {
    await copy.plan()
    const isAskedFor = flags.topic.length > 0 || source instanceof FolderSource
    if (isAskedFor && !flags.follow && copy.topics.length + copy.faults.length === 0)
      throw new FatalError(
        `there is nothing to copy: the source has no topic${flags.topic.length > 0 ? ` ${flags.topic.join(', ')}` : ''}`,
      )
    if (flags.dryRun) await printPlan(copy, flags)
    // A backup saves what it can. A cluster gets nothing until the user has decided.
    else if (target.isCluster && !flags.follow && copy.topics.every(({ before }) => before === undefined))
      fail(copy.faults)
    if (flags.dryRun) return fail(copy.faults)
    await (flags.follow ? follow(copy, flags, tell, line) : copy.run())
    if (flags.finish) await copy.finish()
  } finally {
    line.end()
    await target.close()
    lock?.release()
  }
  const { records, bytes } = copy.totals
  const [topics, groups] = [copy.topics.length, copy.groups.length]
  const isClosed = target.isCluster && !flags.finish
  print(flags, { ...progressOf(copy), topics, groups, isFinished: flags.finish === true }, [
    `copied ${counted(records, 'record')} (${sizeText(bytes)}) of ${counted(topics, 'topic')}, and ${counted(groups, 'group')}`,
    ...(target.isCluster && topics > 0
      ? [
          isClosed
            ? 'The topics take no other records until --finish, or dmq topic promote.'
            : 'The topics are open. Restart their clients.',
        ]
      : []),
  ])
  fail(copy.faults)
}

async function printPlan(copy: Copy, flags: CopyFlags): Promise<void> {
  const topics = copy.topics
    .map(({ source, topic, before }) => ({
      topic: source.name,
      into: topic.name,
      partitions: topic.partitions,
      offsets: source.partitions.reduce((sum, { start, end }) => sum + end - start, 0),
      isNew: before === undefined,
    }))
    .sort((a, b) => (a.topic < b.topic ? -1 : 1))
  const [groups, settings] = [copy.groups.map(({ groupId }) => groupId), await copy.settings()]
  print(flags, { topics, groups, settings }, [
    table(
      ['TOPIC', 'PARTITIONS', 'OFFSETS', 'AT THE TARGET'],
      topics.map(one => [
        one.topic,
        one.partitions,
        one.offsets,
        `${one.into}, ${one.isNew ? 'new' : 'goes on'}`,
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

/** Copies until SIGINT or SIGTERM. An end that is away is waited for. */
async function follow(
  copy: Copy,
  flags: CopyFlags,
  tell: (message: string) => void,
  line: ProgressLine,
): Promise<void> {
  const ending = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => ending.abort())
  let [lookedAt, groupsAt] = [0, Number.NEGATIVE_INFINITY]
  const metrics = flags.metrics && (await serveMetrics(copy, flags.metrics, () => lookedAt))
  // One round may take hours.
  const reporting = setInterval(() => {
    if (!flags.json && copy.totals.records > 0) line.log()
  }, LOG_MS)
  const told = new Set<string>()
  try {
    while (!ending.signal.aborted) {
      const [began, withGroups] = [performance.now(), performance.now() - groupsAt >= GROUPS_MS]
      try {
        await copy.plan(withGroups)
        await copy.run(ending.signal, withGroups)
        if (lookedAt === 0 && !flags.json) line.log()
        lookedAt = Date.now()
        if (withGroups) groupsAt = began
        if (withGroups && flags.json) printJson(JSON.stringify(progressOf(copy)))
      } catch (error) {
        if (!(error instanceof GaveUp)) throw error
        tell(`${error.message}. It goes on trying`)
      }
      for (const fault of copy.faults.filter(one => !told.has(one))) {
        told.add(fault)
        tell(fault)
      }
      await pause(Math.max(0, began + ROUND_MS - performance.now()), null, { signal: ending.signal }).catch(
        () => {},
      )
    }
  } finally {
    clearInterval(reporting)
    metrics?.close().closeAllConnections()
  }
}
