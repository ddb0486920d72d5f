import { Thread } from '../../io/thread.ts'
import type { OldBatch, Rewriter } from '../../records/compaction/rewriter.ts'

/** Rewrites the batches of compacted topics without the records that are not needed any more. Does it in a thread of its own. */
export class ThreadedRewriter implements Rewriter {
  readonly #thread = new Thread('./rewriter-thread', import.meta.url)

  async begin(outlived: number): Promise<void> {
    this.#thread.begin()
    await this.#thread.call('begin', outlived)
  }

  learn(batches: readonly OldBatch[]): Promise<boolean> {
    return this.#thread.call('learn', batches) as Promise<boolean>
  }

  rewrite(batches: readonly OldBatch[]): Promise<Uint8Array[]> {
    return this.#thread.call('rewrite', batches) as Promise<Uint8Array[]>
  }

  finish(): Promise<Uint8Array[]> {
    return this.#thread.call('finish') as Promise<Uint8Array[]>
  }

  end(): void {
    this.#thread.end()
  }
}
