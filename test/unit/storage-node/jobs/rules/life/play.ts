// Carries out the commands of a scenario with the pure rules of `queues/tracked/`. `README.md` beside it has the commands.

import assert from 'node:assert/strict'
import { AssertionError } from '../../../../../../src/shared/base/assert.ts'
import { tokenOf } from '../../../../../../src/storage-node/jobs/rules/attempt.ts'
import type { End } from '../../../../../../src/storage-node/jobs/rules/attempt-steps.ts'
import {
  CHILD_STATES,
  familyAfter,
  type IfFailed,
  type Link,
  linkAfter,
  newFamily,
  type Outcome,
  retriedLink,
} from '../../../../../../src/storage-node/jobs/rules/family.ts'
import { advance, type Command } from '../../../../../../src/storage-node/jobs/rules/life.ts'
import {
  endRule,
  hasDeadLetter,
  isCancelled,
  isRunnable,
  type Status,
} from '../../../../../../src/storage-node/jobs/rules/status.ts'
import type { Moment } from '../../../../../../src/storage-node/jobs/rules/step.ts'

type Options = Readonly<Record<string, string>>

const HOUR_MS = 3_600_000
const COUNTS = { turn: 0, priority: 0, addedAt: 0, dataAt: 0, revision: 0, attempts: 0, starts: 0, stalls: 0 }

const numberIn = (text: string | undefined) => (text === undefined ? undefined : Number(text))

export class Scenario {
  #rules!: Moment['rules']
  #now = 0
  #sequence = 0
  #jobs = new Map<string, Status>()
  #links = new Map<string, Link>()
  #lines: string[] = []

  /** Returns all that follows from one command. */
  play(line: string): string[] {
    const [name, ...words] = line.split(' ')
    const given = words.filter(word => !word.includes('='))
    const options = Object.fromEntries(words.filter(word => word.includes('=')).map(word => word.split('=')))
    this.#lines = []
    try {
      const command = this.#commands[name!] ?? assert.fail(`there is no command ${name}`)
      command(given, options)
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error
      this.#lines.push(`a fault of the caller: ${error.message}`)
    }
    return this.#lines.length === 0 ? ['ok'] : this.#lines
  }

  readonly #commands: Record<string, (given: string[], options: Options) => void> = {
    queue: (kind, { attempts = '3', backoff = '0' }) => {
      const isOrdered = kind.includes('ordered')
      this.#rules = {
        isOrdered,
        deadHoldsKey: isOrdered,
        deliveriesMax: Number(attempts),
        stallsMax: Number(attempts),
        backoff: { mode: backoff === '0' ? 'off' : 'fixed', firstMs: Number(backoff), maxMs: HOUR_MS },
        letterTopic: 'dlq',
      }
      this.#now = this.#sequence = 0
      this.#jobs.clear()
      this.#links.clear()
    },
    add: ([id, ...flags], { delay, priority = '0', attempts, key, children }) => {
      const bullmqQueue = flags.includes('bullmq') ? 'bull' : undefined
      const links = children?.split(',').map((child, index): Link => {
        const [name, ifFailed = 'failParent'] = child.split(':') as [string, IfFailed?]
        const own = { queue: 'q', id: name, bullmqQueue, parentId: id!, parentQueue: 'q', family: 1, index }
        return { ...own, token: name, round: 0, ifFailed, state: 'open' }
      })
      for (const link of links ?? []) this.#links.set(link.id, link)
      this.#jobs.set(id!, {
        ...COUNTS,
        id: id!,
        list: 'ready',
        run: '',
        addedAt: this.#now,
        priority: Number(priority),
        attemptsMax: numberIn(attempts),
        keyHash: key?.charCodeAt(0),
        children: links && { ...newFamily(1, 'era'), next: links.length, open: links.length, bullmqQueue },
      })
      this.#step(id!, { type: 'add', dueAt: this.#after(delay), lifo: flags.includes('lifo') })
    },
    wait: ([ms]) => {
      this.#now += Number(ms)
      for (const job of this.#jobs.values())
        if (job.list === 'delayed' && job.dueAt <= this.#now) this.#step(job.id, { type: 'promote' })
    },
    order: () => void this.#lines.push(this.#runnable.map(({ id }) => id).join(', ') || 'no job can begin'),
    take: ([id = this.#runnable[0]!.id]) =>
      this.#step(id, {
        type: 'lock',
        worker: 'w',
        request: '',
        offset: 0,
        lockMin: 1,
        ms: 30_000,
        windowEnd: undefined,
      }),
    expire: ([id]) => this.#step(id!, { type: 'expire' }),
    end: ([id, outcome, ...flags], { token, delay, reason, result }) => {
      const name = token === undefined ? undefined : { token: Number(token) }
      const rule = endRule(this.#jobs.get(id!)!, name)
      if (rule !== 'end')
        return void this.#lines.push(rule === 'repeat' ? 'a repeat: nothing changes' : 'refused: LOCK_LOST')
      this.#step(id!, {
        type: 'end',
        outcome: outcome as End['outcome'],
        ...(delay && { delayMs: Number(delay) }),
        ...(flags.includes('holding') && { holdsKeyMs: Number(delay) }),
        ...(reason && { reason }),
        ...(result && { result }),
      })
    },
    move: ([id], { delay }) => {
      this.#step(id!, { type: 'move', dueAt: this.#after(delay) })
      if (this.#jobs.get(id!)!.children?.isRetrying) this.#reopenLinks(id!)
    },
    remove: ([id]) => this.#step(id!, { type: 'remove', isSilent: false, as: 'lost' }),
    cancel: ([id]) => this.#step(id!, { type: 'cancel' }),
    child: ([id, outcome], { reason }) => {
      const before = this.#links.get(id!)!
      const after = linkAfter(
        before,
        { outcome: outcome as Outcome, reason },
        isCancelled(this.#jobs.get(before.parentId)!),
      )
      if (after === null) this.#links.delete(id!)
      else this.#links.set(id!, after)
      this.#lines.push(`link to ${id}: ${after?.state ?? 'dropped'}`)
      this.#step(before.parentId, { type: 'linkChange', before, after })
    },
  }

  #after(delay: string | undefined): number | undefined {
    return delay === undefined ? undefined : this.#now + Number(delay)
  }

  get #runnable(): Status[] {
    return [...this.#jobs.values()]
      .filter(isRunnable)
      .sort((a, b) => a.priority - b.priority || a.turn - b.turn)
  }

  #reopenLinks(id: string): void {
    const parent = this.#jobs.get(id)!
    let children = parent.children!
    for (const link of this.#links.values()) {
      const retried = retriedLink(link)
      if (retried === null) continue
      children = familyAfter(children, link, retried)
      this.#links.set(link.id, retried)
      this.#lines.push(`link to ${link.id}: open, in round ${retried.round}`)
    }
    this.#jobs.set(id, { ...parent, children })
    this.#step(id, { type: 'reopened' })
  }

  #step(id: string, command: Command): void {
    const sequence = ++this.#sequence
    const moment = { now: this.#now, sequence, run: `run.${sequence}`, rules: this.#rules }
    const step = advance(this.#jobs.get(id)!, command, moment)
    if (step.isKept) this.#jobs.set(id, step.status)
    else this.#jobs.delete(id)
    this.#lines.push(`${id}: ${step.isKept ? describe(step.status) : 'deleted'}`)
    if (step.events.length > 0)
      this.#lines.push(`  events: ${step.events.map(({ event }) => event).join(', ')}`)
  }
}

function describe(status: Status): string {
  const { list, dueAt, firstDueAt, attempts, starts, stalls, claim, result, failures, postponed, children } =
    status
  const counts = CHILD_STATES.filter(state => children?.[state]).map(state => `${children![state]} ${state}`)
  return [
    list,
    dueAt !== undefined && `due at ${dueAt}`,
    firstDueAt !== undefined && `first due at ${firstDueAt}`,
    list === 'active' && `token ${tokenOf(claim)}`,
    starts > 0 && `starts ${starts}, attempts ${attempts}`,
    stalls > 0 && `stalls ${stalls}`,
    postponed && `postponed ${postponed.count}`,
    result !== undefined && `result ${result}`,
    counts.length > 0 && `children (${counts.join(', ')})`,
    children?.failure && `to be failed for ${children.failure.id}`,
    list === 'failed' && (hasDeadLetter(status) ? 'with a dead letter' : 'without a dead letter'),
    list === 'failed' && `because ${failures!.at(-1)!.reason}`,
  ]
    .filter(Boolean)
    .join(', ')
}
