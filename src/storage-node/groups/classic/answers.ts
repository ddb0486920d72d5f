import { NOTHING } from './member.ts'
import type { Answer, GroupError, JoinAnswer, StoredGroup, SyncAnswer } from './messages.ts'

/** Answers of a group to its members, in order. An answer that tells a new state of the group waits until that state is stored. */
export class Answers {
  readonly #due: Answer[] = []
  readonly #toCome: Answer[] = []
  readonly #storing = new Map<StoredGroup, readonly Answer[]>()

  /** Returns the answers that are due since the last call. */
  take(): readonly Answer[] {
    return this.#due.splice(0)
  }

  push(answer: Answer): void {
    this.#due.push(answer)
  }

  refuseJoin(ticket: number, memberId: string, error: GroupError): void {
    this.push({ ticket, join: refusedJoin(memberId, error) })
  }

  refuseSync(ticket: number, error: GroupError): void {
    this.push({ ticket, sync: refusedSync(error) })
  }

  /** Adds an answer that is due when the next state of the group is stored. */
  whenStored(answer: { readonly ticket: number; readonly join: JoinAnswer }): void {
    this.#toCome.push(answer)
  }

  storing(stored: StoredGroup): void {
    this.#storing.set(stored, this.#toCome.splice(0))
  }

  /** Releases the answers that waited for this state. If it was not stored, clients get an error, and ask again with their old member ids. */
  stored(stored: StoredGroup, isKept: boolean): void {
    for (const answer of this.#storing.get(stored) ?? []) {
      if (isKept) this.push(answer)
      else this.refuseJoin(answer.ticket, '', 'COORDINATOR_NOT_AVAILABLE')
    }
    this.#storing.delete(stored)
  }
}

export function refusedJoin(memberId: string, error: GroupError): JoinAnswer {
  const nothing = { generation: -1, protocolType: null, protocol: null, leader: '', members: [] }
  return { error, memberId, ...nothing, skipsAssignment: false }
}

export function refusedSync(error: GroupError): SyncAnswer {
  return { error, protocolType: null, protocol: null, assignment: NOTHING }
}
