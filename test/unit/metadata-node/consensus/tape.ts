import type { Restoration, StateMachine } from '../../../../src/metadata-node/consensus/state-machine.ts'

/** The simplest state machine: its state is everything that was ever applied to it. Its snapshots come in small pieces. */
export class Tape implements StateMachine {
  texts: string[]
  /** Number of pieces that were pulled. `capturing`: number of captures that have begun and not ended. */
  pulled = 0
  capturing = 0

  constructor(texts: readonly string[] = []) {
    this.texts = [...texts]
  }

  apply(index: number, _type: string, data: Uint8Array): string {
    const text = Buffer.from(data).toString()
    this.texts.push(text)
    return `${index} is ${text.slice(0, 8)}`
  }

  capture(): Iterable<Uint8Array> {
    this.capturing += 1
    return this.#pieces([...this.texts])
  }

  *#pieces(texts: readonly string[]): Generator<Uint8Array> {
    try {
      for (const text of texts) {
        this.pulled += 1
        yield Buffer.from(`+${text}`)
      }
      yield Buffer.from(`=${texts.length}`)
    } finally {
      this.capturing -= 1
    }
  }

  restore(): Restoration {
    const texts: string[] = []
    let end: number | null = null

    return {
      take: piece => {
        const text = Buffer.from(piece).toString()
        if (text.startsWith('+')) texts.push(text.slice(1))
        else if (text.startsWith('=')) end = Number(text.slice(1))
        else throw new Error(`no piece of a tape: ${text.slice(0, 10)}`)
      },
      end: () => {
        if (end !== texts.length) throw new Error(`the tape has ${texts.length} texts, not ${end}`)
      },
      install: () => {
        this.texts = texts
      },
    }
  }
}
