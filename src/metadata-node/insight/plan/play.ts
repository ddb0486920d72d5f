import { DmqError } from 'dmq-wire/base/errors'
import { type Clock, sleep } from '../../../shared/io/clock.ts'
import { type Change, changedCount, changedRowsOf } from '../../../shared/metadata/change.ts'
import type { Command } from '../../../shared/metadata/command.ts'
import type { Plan as Decided } from '../../../shared/metadata/decision.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { preview } from '../../../shared/metadata/metadata.ts'
import { Overlay } from '../../../shared/metadata/overlay.ts'
import { inParts } from '../../controller/in-parts.ts'
import type { Intent } from '../../controller/proposer.ts'
import { movesDone } from './moves-done.ts'
import { type Drafted, NAMES_SHOWN, type Some } from './outcome.ts'

/** Number of changes after which everything else may go on for a moment. */
const CHANGES_PER_STEP = 1_000

/** Decides commands one after the other, each on what those before it would do. */
export class Play {
  readonly #image: Image
  readonly #drafted: Drafted
  readonly #clock: Clock
  readonly #overlay: Overlay
  /** Changes of the newest command. They are laid over the image only when another command follows. */
  #newest: readonly Change[] = []
  /** Rows whose moves were begun. */
  readonly #moved = new Set<number>()
  #sincePause = 0

  constructor(image: Image, drafted: Drafted, clock: Clock) {
    this.#image = image
    this.#drafted = drafted
    this.#clock = clock
    this.#overlay = new Overlay(image)
  }

  get #now(): Image {
    this.#overlay.lay(this.#newest)
    this.#newest = []
    return this.#overlay.image
  }

  decide(intent: Intent): Decided {
    const decision = decided(this.#now, { ...intent, time: this.#clock.epoch() } as Command)
    const { changes } = decision
    this.#newest = changes
    this.#drafted.add(changes)
    this.#sincePause += changedCount(changes)
    if (intent.type === 'AlterReplicasCommand')
      for (const [row] of changedRowsOf(changes, each => this.#image.partition(each))) this.#moved.add(row)
    return decision
  }

  /** Pauses for other work if enough was done since the last pause. The partitions of a new topic count as work: they were just placed. */
  async pauseBefore(intent: Intent): Promise<void> {
    if (intent.type === 'CreateTopicCommand') this.#sincePause += intent.assignments.length
    if (this.#sincePause < CHANGES_PER_STEP) return
    this.#sincePause = 0
    await sleep(this.#clock, 0)
  }

  /** Yields commands that end the moves that were begun. Each must be decided before the next is asked for. */
  *ends(): Generator<Intent> {
    if (this.#moved.size === 0) return
    for (const rows of inParts([...this.#moved])) yield* movesDone(this.#now, rows)
  }

  unfinished(): Some<string> {
    return this.#moved.size === 0 ? { count: 0, first: [] } : unfinishedOf(this.#now, this.#moved)
  }
}

function unfinishedOf(image: Image, moved: ReadonlySet<number>): Some<string> {
  const rows = [...moved].filter(row => image.partition(row).reassignment !== null)
  const first = rows.slice(0, NAMES_SHOWN).map(row => {
    const { topicId, id } = image.partition(row)
    return `${image.topicById(topicId)!.name}-${id}`
  })
  return { count: rows.length, first }
}

function decided(image: Image, command: Command): Decided {
  const decision = preview(image, command)
  if ('rejected' in decision) throw new DmqError(decision.rejected, decision.message, decision.details)
  return decision
}
