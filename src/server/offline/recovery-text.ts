import { counted } from 'dmq-wire/base/counted'
import type { Mode } from '../../shared/security/mode.ts'
import { isOpen, modeText } from '../../shared/security/mode.ts'
import type { Divergence } from './divergence.ts'

/** Result of a recovery in a data directory. */
export type Recovery = {
  readonly nodeId: number
  readonly clusterId: string
  readonly voters: readonly number[]
  readonly recoveryEpoch: number
  readonly lastEntry: { readonly index: number; readonly term: number }
  /** Entries up to here were known to be committed. Later ones may be committed, or may not. */
  readonly committed: number
  /** Copy of the metadata from a storage node. It replaces the log, because the log lacks something that the copy has. */
  readonly copy: { readonly path: string; readonly version: number } | null
  /** The path of the newest copy, if that is from before the last recovery, and so does not count. */
  readonly outdatedCopy?: string
  /** Set when there are storage nodes, and the operator has given neither --copy nor --without-copies. */
  readonly needsCopies: boolean
  /** True if it has tiered topics, or objects of former ones. */
  readonly hasTiers: boolean
  /** Set when log and copy each have something that the other lacks. The operator must choose one. */
  readonly diverged: Divergence | null
  /** The security mode that the recovered cluster has. */
  readonly security: Mode
  readonly done: boolean
}

export const NOTHING_IS_DELETED = 'Nothing is deleted in the bucket until you run dmq tier claim --yes'

export const COPIES_NEEDED =
  'this log may lack what storage nodes know: topics, and where records lie since. Storage nodes stop serving records that the recovered metadata ' +
  'does not know. Copy the file metadata-copy from the data directory of every storage node, and name each with --copy; or give all that up with --without-copies'

const TOPICS_SHOWN = 10

/** Returns the text for a log and a copy of which each has something that the other lacks: what each choice costs, and how to make it. */
export function divergedText({ path, onlyInLog, onlyInCopy }: Divergence, nodeId: number): string {
  return [
    `nothing has been changed: this log and ${path} have diverged, and only one of them can be kept`,
    `- ${topicsText('the log', onlyInLog)}`,
    `- ${topicsText('the copy', onlyInCopy)}`,
    'either metadata nodes were put back from older copies, and have lost what this log still has; or these topics were deleted since. ' +
      'Storage nodes stop serving the records of topics that the recovered metadata does not know',
    '- to keep the log: run this command with --without-copies in place of each --copy',
    `- to keep the copy: move the data directory elsewhere, and run this command again with --node-id ${nodeId}`,
  ].join('\n')
}

function topicsText(where: string, names: readonly string[]): string {
  if (names.length === 0) return `no topic is in ${where} alone; settings, replicas and leaders may be`
  const more = names.length > TOPICS_SHOWN ? ` and ${names.length - TOPICS_SHOWN} more` : ''
  return `${counted(names.length, 'topic')} in ${where} alone: ${names.slice(0, TOPICS_SHOWN).join(', ')}${more}`
}

/** Returns the text for the operator, before the recovery or after it. */
export function recoveryText(recovery: Recovery): string {
  const { nodeId, clusterId, voters, recoveryEpoch, diverged, done } = recovery
  const facts = [
    `metadata node ${nodeId} of cluster ${clusterId}, whose voters are ${voters.join(', ')}`,
    `the recovered cluster is ${isOpen(recovery.security) ? 'open to everybody' : 'guarded'}: ${modeText(recovery.security)}`,
    ...(recovery.hasTiers ? [`tiered topics go on where the bucket ends. ${NOTHING_IS_DELETED}`] : []),
  ]
  if (done)
    return [
      ...facts,
      ...whatCounts(recovery),
      `done: node ${nodeId} is now the only voter, in recovery epoch ${recoveryEpoch}`,
      'start it, then empty the data directories of the other nodes (keep copies) and add them with dmq quorum add',
    ].join('\n')

  if (diverged !== null) return [...facts, logText(recovery), divergedText(diverged, nodeId)].join('\n')
  return [
    ...facts,
    ...whatCounts(recovery),
    ...warnings(recovery),
    'then run the same command with --yes',
  ].join('\n')
}

function logText({ lastEntry, committed }: Recovery): string {
  return `its log ends with entry ${lastEntry.index} of term ${lastEntry.term}; entries up to ${committed} were known to be committed`
}

function whatCounts(recovery: Recovery): string[] {
  const { copy, outdatedCopy, nodeId } = recovery
  if (outdatedCopy !== undefined)
    return [
      logText(recovery),
      `${outdatedCopy} is NOT used: it is from before the last recovery. To go back to it, move the data directory elsewhere, and run this again with --node-id ${nodeId}`,
    ]
  if (copy === null) return [logText(recovery)]
  return [
    logText(recovery),
    `${copy.path} has more: the metadata as of entry ${copy.version}, which takes the place of the log`,
  ]
}

function warnings({ voters, lastEntry, copy, needsCopies }: Recovery): string[] {
  return [
    'nothing has been changed. Before you go on:',
    `- the other voters must be gone permanently: if a majority of ${voters.join(', ')} can be started, start it instead`,
    '- run this on every voter that is left, and recover from the one whose last entry has the highest term, then index',
    ...(needsCopies ? [`- ${COPIES_NEEDED}`] : []),
    `- what the others acknowledged and ${copy === null ? `this log lacks (anything after entry ${lastEntry.index})` : 'the copy lacks'} is lost`,
    '- the other voters are shut out; they come back with emptied data directories only',
  ]
}
