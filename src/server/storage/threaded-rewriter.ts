import { Thread } from '../../shared/io/thread.ts'
import type {
  Learned,
  OldBatch,
  PassFacts,
  Rewriter,
} from '../../storage-node/records/compaction/rewriter.ts'

/** Rewrites the batches of compacted topics without the records that are not needed any more. Does it in a thread of its own. */
export class ThreadedRewriter implements Rewriter {
  readonly #thread = new Thread('./rewriter-thread', import.meta.url)

  async begin(pass: PassFacts): Promise<void> {
    this.#thread.begin()
    await this.#thread.call('begin', pass)
  }

  learn(batches: readonly OldBatch[]): Promise<Learned> {
    return this.#thread.call('learn', batches) as Promise<Learned>
  }

  changes(batches: readonly OldBatch[]): Promise<boolean> {
    return this.#thread.call('changes', batches) as Promise<boolean>
  }

  unreadable(): Promise<number> {
    return this.#thread.call('unreadable') as Promise<number>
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
