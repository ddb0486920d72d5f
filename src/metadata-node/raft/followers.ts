import type { NodeId } from './entry.ts'
import type { Progress } from './progress.ts'

/**
 * The disks to which a leader sends its log. A node has two while its disk is being replaced: the voter, which is silent,
 * and the learner. What one of them acknowledges never counts for the other.
 */
export class Followers implements Iterable<Progress> {
  #all: readonly Progress[] = [];

  [Symbol.iterator](): Iterator<Progress> {
    return this.#all.values()
  }

  of(id: NodeId, uuid: string | null): Progress | undefined {
    return this.#all.find(one => one.id === id && one.uuid === uuid)
  }

  /** The disks of one node have different sessions. */
  inSession(id: NodeId, session: number): Progress | undefined {
    return this.#all.find(one => one.id === id && one.session === session)
  }

  has(id: NodeId): boolean {
    return this.#all.some(one => one.id === id)
  }

  add(progress: Progress): void {
    this.#all = [...this.#all, progress]
  }

  delete(progress: Progress): void {
    this.#all = this.#all.filter(one => one !== progress)
  }
}
