// Writes short histories by hand.

import { Chance } from '../../harness/chance.ts'
import type { Act, Data, Event, Job, Listed, Outcome, Run, Sent, State, View } from '../history.ts'
import { drawWorld, type World } from '../world.ts'

const NO_FEATURES = Object.fromEntries(Object.keys(drawWorld(new Chance(1)).has).map(name => [name, false]))

const NO_DATA: Data = { key: null, value: 'null', headers: [] }

type Shown = Record<string, State | (Partial<Listed> & { state: State })>

export class Story {
  readonly events: Event[] = []
  world: World = {
    owner: 'dmq-queue',
    senders: ['dmq-queue'],
    workers: [{ library: 'dmq-queue', queues: ['main'], concurrency: 1, prefetch: 0 }],
    brokers: 1,
    settings: { partitions: 1, attempts: 3, backoff: 'off' },
    keys: [],
    weight: 1,
    room: null,
    has: NO_FEATURES as World['has'],
  }
  readonly #jobs = new Map<string, Job>()
  #tick = 0
  #time = 0
  #backupAt = 0

  within({
    settings,
    has,
    ...rest
  }: Partial<Omit<World, 'settings' | 'has'>> & { settings?: object; has?: object }): this {
    const { world } = this
    this.world = {
      ...world,
      ...rest,
      settings: { ...world.settings, ...settings },
      has: { ...world.has, ...has },
    }
    return this
  }

  /** A name such as `a/0` is that of a child of `a`. */
  send(names: string, own: Partial<Job> = {}, more: Partial<Sent> = {}): this {
    const call = { asked: ++this.#tick, heard: ++this.#tick }
    for (const name of names.split(' ')) {
      const job: Job = {
        name,
        queue: 'main',
        way: 'dmq-queue',
        id: name,
        isIdChosen: true,
        isIdShared: false,
        isUnique: false,
        key: null,
        lot: 'lot-a',
        priority: 0,
        attempts: null,
        isDelayed: false,
        keepsNothing: false,
        parent: name.includes('/') ? name.slice(0, name.lastIndexOf('/')) : null,
        ifFailed: 'failParent',
        isAddedLater: false,
        ...own,
      }
      this.#jobs.set(name, job)
      this.events.push({ type: 'sent', job, call: 'send', outcome: 'stored', ...call, ...more })
    }
    return this
  }

  durable(...facts: object[]): this {
    for (const fact of facts) this.events.push({ type: 'durable', at: ++this.#tick, ...fact } as Event)
    return this
  }

  /** They run one after the other. */
  run(names: string, outcome: Outcome = 'succeeded', more: Partial<Run> = {}): this {
    for (const job of names.split(' ')) {
      const facts = {
        id: job,
        runId: job,
        key: this.#jobs.get(job)!.key,
        isTraced: true,
        dueAt: 0,
        attempt: 1,
        isLast: false,
        waits: 0,
      }
      const begun = ++this.#tick
      const end = { at: ++this.#tick, outcome, isAborted: false }
      this.events.push({ type: 'run', job, library: 'dmq-queue', begun, end, ...facts, ...more })
    }
    return this
  }

  act(effect: Act['effect'], scope: Act['scope'], more: Partial<Act> = {}): this {
    const call = { asked: ++this.#tick, heard: ++this.#tick }
    this.events.push({
      type: 'act',
      call: effect,
      queue: 'main',
      effect,
      scope,
      isStill: false,
      ...call,
      ...more,
    })
    return this
  }

  /** An act between two standstills. */
  between(before: Shown, [effect, scope, more]: Parameters<Story['act']>, after: Shown): this {
    return this.look(before)
      .act(effect, scope, { isStill: true, ...more })
      .look(after)
  }

  glimpse(root: string, removes: boolean, names: string): this {
    this.events.push({
      type: 'glimpse',
      at: ++this.#tick,
      call: 'a call',
      root,
      removes,
      names: names.split(' '),
    })
    return this
  }

  list(names: string): this {
    const call = { asked: ++this.#tick, heard: ++this.#tick }
    this.events.push({
      type: 'listing',
      call: 'jobs',
      queue: 'main',
      scope: {},
      names: names.split(' '),
      ...call,
    })
    return this
  }

  write(position: string, data: Partial<Data>): this {
    this.events.push({ type: 'written', at: ++this.#tick, position, data: { ...NO_DATA, ...data } })
    return this
  }

  receive(queue: string, runId: string, data: Partial<Data>, key = data.key ?? null): this {
    this.events.push({ type: 'received', at: ++this.#tick, queue, runId, key, data: { ...NO_DATA, ...data } })
    return this
  }

  /** The last standstill is that of a backup. */
  backUp(): this {
    this.#backupAt = this.#tick
    return this
  }

  /** Without a backup the queues are made anew. */
  rewind(): this {
    this.events.push({ type: 'rewound', at: ++this.#tick, call: 'rewind', to: this.#backupAt })
    return this
  }

  wait(ms: number): this {
    this.#time += ms
    return this
  }

  look(shown: Shown, more: Partial<View> = {}, isEnd = false): this {
    const jobs = Object.entries(shown).map(([name, one]) => ({
      name,
      id: name,
      runId: name,
      attempts: 0,
      waitsForChildren: false,
      key: this.#jobs.get(name)?.key ?? null,
      priority: 0,
      dueAt: null,
      reason: null,
      ...(typeof one === 'string' ? { state: one } : one),
    }))
    const main = {
      jobs,
      counts: {},
      settings: {},
      isBullmq: false,
      isPaused: false,
      unread: 0,
      oldestMs: 0,
      links: 0,
      nextCronAt: null,
      ...more,
    }
    this.events.push({
      type: 'standstill',
      at: ++this.#tick,
      since: this.#time,
      time: this.#time,
      isEnd,
      views: { main },
    })
    return this
  }
}
