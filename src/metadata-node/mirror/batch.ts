import type { AcceptedCommand, ChangeRing } from '../../shared/metadata/change-ring.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { PinnedImage } from '../../shared/metadata/pinned-image.ts'
import { historySteps } from './history.ts'
import { type ChangesSince, changedSteps, type View, viewSteps } from './steps.ts'
import type { Step, TableName } from './tables.ts'

/** Source of the mirror: the image, and its latest commands. */
export type MirrorSource = { readonly image: Image; readonly ring: ChangeRing }

/** Position up to which the tables follow the image. */
export type Position = {
  readonly recoveryEpoch: number
  /** 0: the tables have nothing yet that could be relied on. */
  readonly version: number
  /** Time of the image at that version. Rows that changed later have this time or a later one. */
  readonly time: number
}

/** Steps that lead the tables from one version to another, as one transaction. The batch must be released. */
export type Batch = {
  readonly to: Position & { readonly stateHash: string }
  /** Tables that are emptied first; the image follows as a whole. */
  readonly clears: readonly TableName[]
  /** Pulled one by one: each takes the event loop a few milliseconds at most. */
  readonly steps: Iterable<Step>
  readonly release: () => void
}

/** Maximum of topics and partitions that are read at once. More are read bit by bit, from an image that is pinned meanwhile. */
const READ_AT_ONCE = 1_000
const IMAGE_TABLES: readonly TableName[] = ['brokers', 'topics', 'partitions']

/** Returns the batch that leads from `from` to the image as it is now. */
export function nextBatch(source: MirrorSource, from: Position, recoveryEpoch: number): Batch {
  const sameEpoch = from.recoveryEpoch === recoveryEpoch
  const commands = sameEpoch && from.version > 0 ? source.ring.since(from.version) : null
  if (commands === null) return wholeBatch(source, from, recoveryEpoch)
  const changes = { commands, since: from.time }
  const history = historySteps(recoveryEpoch, null, commands)
  return isSmall(source.image, commands)
    ? smallBatch(source.image, recoveryEpoch, changes, history)
    : pinnedBatch(source.image, recoveryEpoch, changes, history)
}

/** Returns a batch that writes the whole image again. Rows of the history stay, unless nothing in the tables can be relied on. */
function wholeBatch({ image, ring }: MirrorSource, from: Position, recoveryEpoch: number): Batch {
  const known = from.recoveryEpoch === recoveryEpoch ? from.version : 0
  const begin = Math.max(known, ring.from)
  const gap = begin > known ? { from: known + 1, to: begin, time: image.time } : null
  const history = historySteps(recoveryEpoch, gap, ring.since(begin)!)
  const batch = pinnedBatch(image, recoveryEpoch, null, history)
  return { ...batch, clears: from.version === 0 ? [...IMAGE_TABLES, 'history'] : IMAGE_TABLES }
}

function isSmall(image: Image, commands: readonly AcceptedCommand[]): boolean {
  if (commands.length > READ_AT_ONCE) return false
  let reads = 0
  for (const { topics, many } of commands) {
    reads += topics.length
    if (many !== undefined || reads > READ_AT_ONCE) return false
    for (const name of topics) reads += image.topic(name)?.rows.length ?? 0
  }
  return reads <= READ_AT_ONCE
}

function smallBatch(
  image: Image,
  recoveryEpoch: number,
  changes: ChangesSince,
  history: Iterable<Step>,
): Batch {
  const names = new Set(changes.commands.flatMap(({ topics }) => topics))
  const ids = new Set(changes.commands.flatMap(({ brokers }) => brokers))
  const view: View = {
    brokers: [...ids].flatMap(id => image.broker(id) ?? []),
    topics: [...names].flatMap(name => image.topic(name) ?? []),
    partition: row => image.partition(row),
    topicNumber: row => image.topicNumber(row),
  }

  const rows = [...changedSteps(image, view, changes)]
  return {
    to: positionOf(image, recoveryEpoch),
    clears: [],
    steps: inOrder(rows, history),
    release: () => {},
  }
}

/** Returns a batch that reads from a pinned image. `changes` null: it writes everything. */
function pinnedBatch(
  image: Image,
  recoveryEpoch: number,
  changes: ChangesSince | null,
  history: Iterable<Step>,
): Batch {
  const pinned = new PinnedImage(image)
  const rows = changes === null ? viewSteps(image, pinned, null) : changedSteps(image, pinned, changes)
  return {
    to: positionOf(pinned, recoveryEpoch),
    clears: [],
    steps: inOrder(rows, history),
    release: () => pinned.release(),
  }
}

function positionOf(
  { version, time, stateHash }: Pick<Image, 'version' | 'time' | 'stateHash'>,
  recoveryEpoch: number,
): Batch['to'] {
  return { recoveryEpoch, version, time, stateHash }
}

function* inOrder(...parts: readonly Iterable<Step>[]): Generator<Step> {
  for (const part of parts) yield* part
}
