import { DmqError } from 'dmq-wire/base/errors'
import type { Clock } from '../../shared/io/clock.ts'
import { beforeItsLevel, type Command, encodeCommand } from '../../shared/metadata/command.ts'
import type { Plan } from '../../shared/metadata/decision.ts'
import { type FirstResult, type Idempotency, replay } from '../../shared/metadata/idempotency.ts'
import { type Applied, preview } from '../../shared/metadata/metadata.ts'
import type { Consensus } from '../consensus/consensus.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import { MetadataTime } from '../node/metadata-time.ts'

/** A command without its time: the controller stamps it. */
export type Intent = Command extends infer C ? (C extends Command ? Omit<C, 'time'> : never) : never

/** Options of a write. */
export type Write = {
  readonly timeoutMs: number
  /** Cause of the write, as the history shows it. */
  readonly by?: string
  /** The principal that asks for it. */
  readonly who?: string
  /** The sender may repeat it: it is done once, and a repeat gets the first result. */
  readonly idempotency?: Idempotency
  /** Called before a repeat gets that result. `version`: the one at which the first request was decided. */
  readonly onReplay?: (version: number) => void
  /** Called with what each of its commands has changed. */
  readonly onChanges?: (changes: Plan['changes']) => void
}

/** Writes that the controller does by itself. */
export const OWN_WRITE: Write = { timeoutMs: 5_000 }

/** Returns the same for one of the controller's duties, which the history names. */
export function ownWrite(by: string): Write {
  return { ...OWN_WRITE, by }
}

/**
 * Outcome of a write. `replayed` is set if the write repeats an earlier request, and is the version of that one. The
 * results are then those of the earlier request.
 */
export type Outcome = Plan & Pick<Applied, 'replayed'>

type Parts = { readonly consensus: Consensus; readonly metadata: MetadataState; readonly clock: Clock }

/** Makes commands of decisions, and has them committed. Lives as long as one leadership. */
export class Proposer {
  readonly #parts: Parts
  readonly #time: MetadataTime
  #ended = false
  /** Set while the first levels of a new cluster are on their way. */
  #founding: Promise<void> | null = null

  constructor(parts: Parts) {
    this.#parts = parts
    this.#time = new MetadataTime(parts)
  }

  /** Returns the time that a command would carry now, in epoch milliseconds. The age of things in the metadata is measured by it. */
  now(): number {
    return this.#time.now()
  }

  end(): void {
    this.#ended = true
  }

  /** Lets writes wait until a new cluster has its levels. Decided before, they would be refused for level 1, or get its effects. */
  holdUntil(founded: Promise<void>): void {
    this.#founding = founded.finally(() => {
      this.#founding = null
    })
  }

  /** Returns the result that the command would have now. Throws its rejection. */
  check(intent: Intent): Plan {
    return planOf(preview(this.#parts.metadata.image, this.#stamp(intent)))
  }

  /** Decides what to do, and does it; a repeat of a keyed write gets the first result. Rejections are thrown. */
  async submit(write: Write, decide: () => Intent): Promise<Outcome> {
    if (this.#founding !== null) await this.#founding
    this.#assertGoesOn()
    const { idempotency } = write
    if (idempotency === undefined) return this.propose(decide(), write)
    const first = this.#firstResult(idempotency)
    if (first !== null) return planOf(replay(first, idempotency), write)
    return this.propose(this.#intentOrRejection(decide), write)
  }

  /** Returns whether the write was decided before. It is then submitted as it is, even if it would be refused now. */
  isRepeat({ idempotency }: Write): boolean {
    return idempotency !== undefined && this.#firstResult(idempotency) !== null
  }

  #firstResult({ key }: Idempotency): FirstResult | null {
    return this.#parts.metadata.firstResult(key, this.now())
  }

  /** Writes a refusal into the log as well, if the request has a key: a repeat must get the same answer. */
  #intentOrRejection(decide: () => Intent): Intent {
    try {
      return this.#inForce(decide())
    } catch (error) {
      if (!(error instanceof DmqError) || error.code === 'NOT_CONTROLLER') throw error

      const { code: rejected, message, details } = error
      return {
        type: 'NoteRejectionCommand',
        rejected,
        message,
        ...(details === undefined ? {} : { details }),
      }
    }
  }

  /** Resolves when the command is applied here. */
  async propose(intent: Intent, write: Write = OWN_WRITE): Promise<Outcome> {
    this.#assertGoesOn()

    const { idempotency, timeoutMs, by, who } = write
    const command = {
      ...this.#stamp(this.#inForce(intent)),
      ...(by === undefined ? {} : { by }),
      ...(who === undefined ? {} : { who }),
      ...(idempotency === undefined ? {} : { idempotency }),
    }

    const { result } = await this.#parts.consensus.propose(
      command.type,
      Buffer.from(encodeCommand(command)),
      timeoutMs,
    )
    const outcome = planOf(result as Applied, write)
    write.onChanges?.(outcome.changes)
    return outcome
  }

  #inForce(intent: Intent): Intent {
    const early = beforeItsLevel(this.#parts.metadata.image, intent)
    if (early !== null) throw new DmqError(early.rejected, early.message)
    return intent
  }

  #stamp(intent: Intent): Command {
    return { ...intent, time: this.now() } as Command
  }

  #assertGoesOn(): void {
    if (this.#ended) throw new DmqError('NOT_CONTROLLER', 'this node is not the controller any more')
  }
}

function planOf(applied: Applied, { onReplay }: Pick<Write, 'onReplay'> = {}): Outcome {
  if (applied.replayed !== undefined) onReplay?.(applied.replayed)
  if ('rejected' in applied) throw new DmqError(applied.rejected, applied.message, applied.details)
  return applied
}
