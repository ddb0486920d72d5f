import { assert } from '../../shared/base/assert.ts'

/** A group may take this many times the memory that is still free. So one group gets three quarters, and some always stays for the next. */
const SHARE_OF_FREE = 3
/** Every group may have this part of the budget, whatever the others have taken. */
const GUARANTEED = 1 / 128

/** Returns how many more bytes of unfinished jobs a group may have. The rule is that of the dynamic thresholds in network switches. */
export function capacityForGroup(budget: number, used: number, usedByGroup: number): number {
  const fair = (SHARE_OF_FREE * (budget - used) - usedByGroup) / (SHARE_OF_FREE + 1)
  return Math.max(0, fair, GUARANTEED * budget - usedByGroup)
}

/** The memory of the unfinished jobs at a leader, which all its queues share. */
export class JobMemory {
  used = 0
  readonly #budget: number
  readonly #byGroup = new Map<string, number>()

  constructor(budget: number) {
    this.#budget = budget
  }

  count(group: string, more: number): void {
    const bytes = (this.#byGroup.get(group) ?? 0) + more
    assert(bytes >= 0, 'the memory of jobs is released as it was counted')
    if (bytes === 0) this.#byGroup.delete(group)
    else this.#byGroup.set(group, bytes)
    this.used += more
  }

  spaceOf(group: string): number {
    return capacityForGroup(this.#budget, this.used, this.#byGroup.get(group) ?? 0)
  }
}
