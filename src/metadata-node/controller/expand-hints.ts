/** A replica that says it has caught up; its partition's leader decides. */
export type ExpandHint = { readonly topic: string; readonly partition: number; readonly brokerId: number }

/** Hint with the ids of the topic and the process that caught up: it is void for a later topic with that name, or a later process. */
export type SaidHint = ExpandHint & { readonly topicId: string; readonly brokerEpoch: number }

/** Limit for the hints that wait for one leader. Further ones are dropped: replicas that caught up report again. */
const PER_LEADER_MAX = 10_000
const PER_ANSWER_MAX = 2_000

/** Keeps the hints for each leader until it gets them. A lost hint costs only time: a replica that is not in the ISR reports again. */
export class ExpandHints {
  readonly #waiting = new Map<number, Map<string, SaidHint>>()

  add(leader: number, hint: SaidHint): void {
    const waiting = this.#waiting.get(leader) ?? new Map<string, SaidHint>()
    this.#waiting.set(leader, waiting)
    if (waiting.size < PER_LEADER_MAX) waiting.set(`${hint.topic} ${hint.partition} ${hint.brokerId}`, hint)
  }

  /** Removes some hints of the leader and returns those for which `holds` is true. The others are out of date. */
  take(leader: number, holds: (hint: SaidHint) => boolean): ExpandHint[] {
    const waiting = this.#waiting.get(leader)
    if (waiting === undefined) return []
    const taken: ExpandHint[] = []
    for (const [key, hint] of waiting) {
      if (taken.length === PER_ANSWER_MAX) return taken
      waiting.delete(key)
      const { topic, partition, brokerId } = hint
      if (holds(hint)) taken.push({ topic, partition, brokerId })
    }
    this.#waiting.delete(leader)
    return taken
  }
}
