import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { Clock } from '../../shared/io/clock.ts'
import { type Affected, affectedBy } from '../../shared/metadata/affected.ts'
import type { Change } from '../../shared/metadata/change.ts'
import { ChangeRing } from '../../shared/metadata/change-ring.ts'
import { type Command, decodeCommand } from '../../shared/metadata/command.ts'
import { momentOf } from '../../shared/metadata/decision.ts'
import { EVENTS_ARE_AUDITED, supports } from '../../shared/metadata/features.ts'
import { type FirstResult, IdempotencyKeys } from '../../shared/metadata/idempotency.ts'
import { Image } from '../../shared/metadata/image.ts'
import { type Applied, applyOnce } from '../../shared/metadata/metadata.ts'
import { RecentHashes } from '../../shared/metadata/recent-hashes.ts'
import { SnapshotReader, writeImage, writeSnapshot } from '../../shared/metadata/snapshot.ts'
import type { Restoration, StateMachine } from '../consensus/state-machine.ts'
import { entryOf, untold } from '../history/entry.ts'
import { History } from '../history/history.ts'
import { isHistory, readHistory, saveHistory } from '../history/saved-history.ts'

/** Maximum bytes of the history in a snapshot. `savedHistoryBytes` can lower it. */
const SAVED_HISTORY_BYTES = 1024 * 1024

/** Bounds for the past that is kept. */
export type PastBounds = {
  /** Bytes of the newest commands, kept for callers that ask what changed. */
  readonly ringBytes?: number
  /** Bytes of the history in a snapshot; never more than {@link SAVED_HISTORY_BYTES}. */
  readonly savedHistoryBytes?: number
}

type Waiter = { readonly version: number; readonly resolve: () => void }

/** This node's copy of the metadata: the image, its latest changes, and the callers that wait for a version of it. */
export class MetadataState implements StateMachine {
  #image = new Image()
  #keys = new IdempotencyKeys()
  #ring = new ChangeRing(0)
  #hashes = new RecentHashes()
  #history = new History(0)
  readonly #clock: Clock
  readonly #bounds: PastBounds
  readonly #waiters = new Set<Waiter>()
  readonly #listeners: ((command: Command, changes: readonly Change[]) => void)[] = []

  /** Called when a snapshot has replaced the image. */
  onInstall: () => void = () => {}

  constructor(clock: Clock, bounds: PastBounds = {}) {
    this.#clock = clock
    this.#bounds = bounds
    this.#begin(null)
  }

  /** Begins the change ring, the hashes and the history of a new image. `past`: its history, if that is known. */
  #begin(past: History | null): void {
    const { version, hashLanes } = this.#image
    this.#ring = new ChangeRing(version, this.#bounds.ringBytes)
    this.#hashes = new RecentHashes()
    this.#hashes.add(version, hashLanes)
    this.#history = past ?? new History(version)
  }

  get image(): Image {
    return this.#image
  }

  /** The newest changes of the image. */
  get ring(): ChangeRing {
    return this.#ring
  }

  /** Effects of the newest commands, for people. */
  get history(): History {
    return this.#history
  }

  /** The state hashes that the image had lately. */
  get hashes(): RecentHashes {
    return this.#hashes
  }

  /** Number of callers that wait for a version now. */
  get waiting(): number {
    return this.#waiters.size
  }

  apply(index: number, type: string, data: Uint8Array): Applied {
    const text = Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString()
    const command = decode(index, type, text)

    let affected: Affected = { topics: [], brokers: [] }
    const applied = applyOnce(this.image, this.#keys, command, index, changes => {
      affected = affectedBy(this.image, changes)
      this.#tell(command, changes, affected, index)
    })
    if ('rejected' in applied || applied.changes.length === 0) return applied

    this.ring.add({ version: index, commandType: type, commandData: text, ...affected })
    this.#hashes.add(index, this.#image.hashLanes)
    for (const listener of this.#listeners) listener(command, applied.changes)
    this.#wake()
    return applied
  }

  /** Adds a command to the history. If that fails, the node goes on: nothing depends on the history. */
  #tell(command: Command, changes: readonly Change[], affected: Affected, version: number): void {
    if (command.type === 'CommitTierCommand') return
    // Logins are in the audit log. Here any user could push all else out with them.
    if (command.type === 'ChangeTokensCommand' && supports(this.image.cluster, EVENTS_ARE_AUDITED)) return
    const moment = momentOf(this.image, command.time, version)
    try {
      this.#history.add(entryOf(this.image, command, changes, affected, moment))
    } catch (error) {
      this.#history.add(untold(command, affected, moment, messageOf(error)))
    }
  }

  /** Returns the result of the first request with this key, if it is known. */
  firstResult(key: string, time: number): FirstResult | null {
    return this.#keys.find(key, Math.max(this.#image.time, time))
  }

  capture(): Iterable<Uint8Array> {
    const { entries, from } = this.#history
    const past = { entries: [...entries], from }
    return withHistory(writeSnapshot(this.#image, this.#keys), () =>
      saveHistory(past, Math.min(this.#bounds.savedHistoryBytes ?? SAVED_HISTORY_BYTES, SAVED_HISTORY_BYTES)),
    )
  }

  /** Returns the pieces of the image alone. {@link capture} returns those of the whole state. */
  captureImage(forOutsiders = false): Iterable<Uint8Array> {
    return writeImage(this.#image, { forOutsiders })
  }

  restore(): Restoration {
    const reader = new SnapshotReader()
    let past: History | null = null
    return {
      take: piece => {
        if (isHistory(piece)) past = readHistory(piece)
        else reader.take(piece)
      },
      end: () => void reader.finish(),
      install: () => {
        const { image, keys } = reader.finish()
        this.#image = image
        this.#keys = keys
        this.#begin(past)
        this.onInstall()
        this.#wake()
      },
    }
  }

  /** Calls back after every command that changed the image. */
  onChange(listener: (command: Command, changes: readonly Change[]) => void): void {
    this.#listeners.push(listener)
  }

  /** Resolves to true once the image has reached `version`, to false if it did not within `timeoutMs`. */
  reached(version: number, timeoutMs: number): Promise<boolean> {
    if (this.image.version >= version) return Promise.resolve(true)
    return new Promise(resolve => {
      const waiter: Waiter = { version, resolve: () => settle(true) }
      const timer = this.#clock.timer(timeoutMs, () => settle(false))
      const settle = (reached: boolean): void => {
        timer.cancel()
        this.#waiters.delete(waiter)
        resolve(reached)
      }
      this.#waiters.add(waiter)
    })
  }

  #wake(): void {
    for (const waiter of this.#waiters) if (this.image.version >= waiter.version) waiter.resolve()
  }
}

/**
 * Adds the history as the second piece. It cannot be the last, which marks the end of the state. It cannot be the first: a
 * reader that stopped there would never start `state`, so its capture would never be released.
 */
function* withHistory(state: Iterable<Uint8Array>, history: () => Uint8Array): Generator<Uint8Array> {
  let told = false
  for (const piece of state) {
    yield piece
    if (!told) yield history()
    told = true
  }
}

/** Reads a log entry. An entry that this release cannot read may not be skipped: other nodes apply it, and the images would differ. */
function decode(index: number, type: string, text: string): Command {
  let command: Command | null
  try {
    command = decodeCommand(type, text)
  } catch (error) {
    throw new FatalError(`log entry ${index} (${type}) is not readable: ${messageOf(error)}`)
  }
  if (command !== null) return command
  throw new FatalError(
    `log entry ${index} is a ${type}, which this release does not know. Start the release that wrote it, or a later one.`,
  )
}
