// What `dmq copy` does between its command line and its output. The simulator runs the same.

import { FatalError } from 'dmq-wire/base/errors'
import type { Copy } from './copy.ts'
import { nameOf } from './ends.ts'
import { finish } from './finish.ts'
import { PARTIAL } from './folder/verify.ts'
import { type Following, follow } from './follow.ts'
import { listed } from './listed.ts'

/** `afterRecords`: runs when records and groups are copied, before any topic is opened. */
export type Mode =
  | { readonly kind: 'once' | 'finish' | 'dryRun'; readonly afterRecords?: () => Promise<void> }
  | ({ readonly kind: 'follow' } & Following)

/**
 * Returns what keeps the target from holding all that it should. The command succeeds only if that is nothing. Throws
 * {@link FatalError} if it cannot go on at all.
 */
export async function runCopy(copy: Copy, mode: Mode): Promise<string[]> {
  if (mode.kind === 'follow') {
    await follow(copy, mode)
    return copy.faults
  }

  await copy.plan()
  assertSomethingToCopy(copy)
  const doubts = doubtsOfBackup(copy)
  if (mode.kind === 'dryRun') {
    await tellDeletions(copy)
    return [...doubts, ...copy.faults]
  }
  assertNone(doubts)
  // A backup saves what it can. A cluster gets nothing until the user has decided.
  if (copy.target.isCluster && copy.topics.every(({ before }) => before === undefined))
    assertNone(copy.faults)
  await copy.run()
  await mode.afterRecords?.()
  if (mode.kind === 'finish') await finish(copy)
  if (copy.faults.length > 0) return copy.faults
  // Every way to fall behind has a fault of its own. Success does not rest on that.
  return copy.partitions
    .filter(({ isWhole }) => !isWhole)
    .map(one => `${nameOf(one)} is not copied to its end`)
}

export function assertNone(faults: readonly string[]): void {
  if (faults.length > 0) throw new FatalError(listed(faults))
}

function assertSomethingToCopy({ source, options, topics, faults }: Copy): void {
  const isAskedFor = options.topics.length > 0 || !source.isCluster
  if (!isAskedFor || topics.length + faults.length > 0) return
  const names = options.topics.length > 0 ? ` ${options.topics.join(', ')}` : ''
  throw new FatalError(`there is nothing to copy: the source has no topic${names}`)
}

/** Tells what is known against a backup as a whole. Returns what the user has to decide. */
function doubtsOfBackup({ source, target, options, topics, partitions }: Copy): string[] {
  const moments = new Set(topics.map(({ source }) => source.moments?.stillAt))
  if (!source.isCluster && partitions.length > 1 && (moments.has(null) || moments.size > 1))
    options.tell(
      'the partitions of this backup may end at different moments, so a transaction may be in some of them and not in others. A backup with --finish, while the producers are stopped, has one end for all',
    )
  if (options.skipsDamaged) {
    if (source.damage !== undefined) options.tell(source.damage)
    return []
  }
  const partial = target.isCluster ? topics.filter(({ source }) => source.moments?.wholeAt === null) : []
  return [
    ...(source.damage === undefined ? [] : [`${source.damage}. --skip-damaged goes on with the spare`]),
    ...partial.map(({ source }) => `${source.name}: ${PARTIAL}. --skip-damaged restores that`),
  ]
}

async function tellDeletions({ target, options, topics }: Copy): Promise<void> {
  for (const { topic, partitions, facts } of topics) {
    const starts = partitions.map(({ source }) => source.start)
    for (const line of (await target.deletionsIn?.(topic, starts, facts.oldest)) ?? []) options.tell(line)
  }
}
