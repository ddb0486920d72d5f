// How far a move has come, as a note of the target. Each call writes a token of its own into it, and all its writes depend on that. So of two
// calls at once the later one goes on, and the earlier one can neither add a job nor take one back.

import { randomUUID } from 'node:crypto'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import { QueueError } from '../../../dmq-queue/src/internal.ts'
import type { Conditions, Link } from '../link.ts'
import type { Moved } from '../types.ts'
import { wrongState } from './refused.ts'

const NOTE = 'moved from redis'

/** `lastId`: Redis's counter, when all was copied. `resumes`: the target was paused for this, and is not resumed yet. */
type State = {
  readonly resumes: boolean
  readonly done?: { readonly lastId: number; readonly moved: Moved }
}

export class Progress {
  readonly #link: Link
  #text: string | null
  #isOvertaken = false

  static async of(link: Link): Promise<Progress> {
    return new Progress(link, await textIn(link))
  }

  private constructor(link: Link, text: string | null) {
    this.#link = link
    this.#text = text
  }

  /** Null: no move has begun. */
  get state(): State | null {
    return JSON.parse(this.#text ?? 'null')
  }

  get isOvertaken(): boolean {
    return this.#isOvertaken
  }

  async save(state: State | null): Promise<void> {
    const value = state && JSON.stringify({ ...state, token: randomUUID() })
    while (!(await this.write({}, [{ note: { name: NOTE, value } }])));
    this.#text = value
  }

  /** Makes all changes or none. False: a job or a note is not as it was read. */
  async write({ ifNotes = [], ifJobs = [] }: Conditions, changes: Change[]): Promise<boolean> {
    const conditions = { ifJobs, ifNotes: [{ name: NOTE, value: this.#text }, ...ifNotes] }
    const results = await this.#link.changeIf('manage', conditions, changes)
    const error = results?.[0]?.error
    if (error !== undefined) throw new QueueError(error.code, error.message)
    if (results !== null) return true
    if ((await textIn(this.#link)) === this.#text) return false
    this.#isOvertaken = true
    throw wrongState(
      `another call of moveFromRedis has taken over the move to ${this.#link.queue}. Let that one finish`,
    )
  }
}

async function textIn(link: Link): Promise<string | null> {
  return (await link.note(NOTE))?.value ?? null
}
