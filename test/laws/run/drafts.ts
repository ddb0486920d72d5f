// Draws jobs, and what their handlers are to do.

import type { Chance } from '../../harness/chance.ts'
import type { Job } from '../history.ts'
import { HOUR_MS, type World } from '../world.ts'
import type { Value } from './scene.ts'

/** Longer than any backoff, so that a leap can end one and not the other. */
export const DELAY_MS = 2 * HOUR_MS
export const LOTS = ['lot-a', 'lot-b', 'lot-c']

export type Deed =
  | 'throws'
  | 'rejects'
  | 'hangs'
  | 'postpones'
  | 'holdsKey'
  | 'holdsQueue'
  | 'returnsCycle'
  | 'returnsTooMuch'
  | 'reports'

export type Draft = {
  readonly job: Job
  /** False: it names no key, and has that of its parent. */
  readonly hasOwnKey: boolean
  readonly unique: string | undefined
  readonly children: readonly Draft[]
}

/** One deed for each of its first runs; after those it succeeds. `grows`: how many children its handler adds before all that. */
export type Script = { readonly deeds: Deed[]; readonly grows: number }

export type Frame = Pick<Job, 'queue' | 'way'> & {
  /** The number of children on each level below it. */
  readonly fanOut?: readonly number[]
  /** True: it has no option but its key, as most jobs of a backlog. */
  readonly isBare?: boolean
  /** True: its handler succeeds at once, whatever the world has. */
  readonly succeeds?: boolean
  readonly key?: string | null
  readonly grows?: number
  /** True: its handler adds no children. */
  readonly isLeaf?: boolean
}

export class Drafts {
  readonly scripts = new Map<string, Script>()
  readonly #world: World
  #count = 0

  constructor(world: World) {
    this.#world = world
  }

  draw(chance: Chance, frame: Frame, name = `j${++this.#count}`, parent: Job | null = null): Draft {
    const { has, keys } = this.#world
    const { queue, way, fanOut = [], isBare = false } = frame
    const isRecord = way === 'record' || way === 'cron'
    const happens = (feature: boolean, probability: number): boolean =>
      feature && !isBare && !isRecord && chance.happens(probability)
    const isAlone = parent === null && fanOut.length === 0
    const hasOptions = way !== 'command'
    const hasOwnKey = parent === null || chance.happens(0.3)
    const drawnKey = keys.length === 0 || chance.happens(0.1) ? null : chance.pick(keys)
    const key =
      frame.key !== undefined ? frame.key : hasOwnKey ? (drawnKey ?? parent?.key ?? null) : parent!.key
    const isIdShared = happens(has.sharedIds && isAlone, 0.4)
    const isIdChosen =
      isIdShared || parent !== null || fanOut.length > 0 || way === 'command' || happens(true, 0.3)
    const attempts = way === 'bullmq' || happens(hasOptions, 0.25) ? chance.between(1, 3) : null
    const priority = happens(has.priorities && hasOptions, 0.5) ? chance.between(1, 3) : 0
    const keepsNothing = happens(has.noHistory && hasOptions && isAlone, 0.5)
    const unique = isIdShared ? chance.pick([undefined, 'untilDone', '1h']) : undefined
    const job: Job = {
      name,
      queue,
      way,
      id: isIdShared ? `shared-${chance.between(1, 2)}` : isIdChosen ? name : null,
      isIdChosen,
      isIdShared,
      isUnique: unique !== undefined,
      key,
      lot: chance.pick(LOTS),
      priority,
      attempts,
      isDelayed: happens(has.delays, 0.25),
      keepsNothing,
      parent: parent?.name ?? null,
      ifFailed:
        parent === null || isBare
          ? 'failParent'
          : chance.pick(['failParent', 'failParent', 'wait', 'ignore', 'runParent']),
      isAddedLater: false,
    }
    const mayGrow =
      has.flows &&
      !frame.isLeaf &&
      fanOut.length === 0 &&
      !isBare &&
      !isIdShared &&
      !keepsNothing &&
      name.split('/').length < 3
    const grows =
      frame.grows ??
      (mayGrow && chance.happens(way === 'cron' ? 0.6 : way === 'bullmq' ? 0.3 : 0.1)
        ? chance.between(1, 3)
        : 0)
    // A job that is drawn again, for a handler that runs again, goes on where it is.
    const script = { deeds: frame.succeeds ? [] : this.#deeds(chance, isBare), grows }
    if (!this.scripts.has(name)) this.scripts.set(name, script)
    return {
      job,
      hasOwnKey: hasOwnKey && key !== null,
      unique,
      children: this.childrenOf(chance, job, { ...frame, fanOut }),
    }
  }

  childrenOf(
    chance: Chance,
    parent: Job,
    { way, fanOut = [], isBare = false, isLeaf = false }: Omit<Frame, 'queue'>,
  ): Draft[] {
    const [count = 0, ...below] = fanOut
    return Array.from({ length: count }, (_, i) => {
      const queue = isBare || chance.happens(0.5) ? parent.queue : chance.pick(['main', 'side'])
      const fanOut = isBare || chance.happens(0.5) ? below : []
      return this.draw(chance, { queue, way, fanOut, isBare, isLeaf }, `${parent.name}/${i}`, parent)
    })
  }

  #deeds(chance: Chance, isBare: boolean): Deed[] {
    const { has, room } = this.#world
    const drawn = (feature: boolean, probability: number, ...deeds: Deed[]): Deed[] =>
      feature && chance.happens(isBare ? probability / (room === null ? 4 : 400) : probability)
        ? [chance.pick(deeds)]
        : []
    return [
      ...drawn(has.hangs, 0.1, 'hangs'),
      ...drawn(has.holds, 0.2, 'postpones', 'holdsKey', 'holdsKey', 'holdsQueue'),
      ...drawn(has.failures, 0.25, 'throws'),
      ...drawn(has.failures, 0.25, 'throws', 'rejects', 'rejects'),
      ...drawn(has.oddResults, 0.15, 'returnsCycle', 'returnsCycle', 'returnsTooMuch'),
      ...drawn(true, 0.05, 'reports'),
    ]
  }
}

export function valueFor({ name, lot }: Job): Value {
  return { job: name, lot }
}

export function withDescendants(draft: Draft): Draft[] {
  return [draft, ...draft.children.flatMap(withDescendants)]
}
