// Plays the steps of one seed, and lets the laws judge at each standstill.

import { setTimeout as pause } from 'node:timers/promises'
import type { Chance } from '../../harness/chance.ts'
import type { Intent, Report, Standstill } from '../history.ts'
import { type Ruling, ruled } from '../judge/excuses.ts'
import { judge } from '../judge/judge.ts'
import { KNOWN } from '../known.ts'
import { QUEUES } from '../world.ts'
import type { Drafts } from './drafts.ts'
import { refusalOf, type Scene } from './scene.ts'
import { type Depth, described, unfinishedNames, viewOf } from './view.ts'
import type { Workers } from './workers.ts'

const POLL_MS = 15
/** So many polls in a row without a change, and the workers have nothing that they may do. */
const IDLE_POLLS = 4

/** Ends a seed at a breach that nothing excuses. */
export class LawIsBroken extends Error {}

export class Stage {
  readonly scene: Scene
  readonly drafts: Drafts
  readonly workers: Workers
  lastStandstill: Standstill | undefined
  ruling: Ruling | undefined
  readonly #patienceMs: number
  #pausedSteps = 0

  /** `patienceMs`: for how long a standstill may break a law, because something is still on its way. */
  constructor(scene: Scene, drafts: Drafts, workers: Workers, patienceMs: number) {
    this.scene = scene
    this.drafts = drafts
    this.workers = workers
    this.#patienceMs = patienceMs
  }

  /** Called between two steps. */
  async goOn(): Promise<void> {
    if (this.#pausedSteps-- <= 0) await this.workers.resume()
  }

  /** A backlog builds up meanwhile. */
  async pauseWorkersFor(steps: number): Promise<void> {
    this.#pausedSteps = steps
    await this.workers.pause()
  }

  /** Changes jobs. Often it does so between two standstills, which then show all that it has done. */
  async act(chance: Chance, draw: () => readonly [Intent, () => Promise<Report>]): Promise<void> {
    const isStill = chance.happens(0.4)
    if (isStill) await this.standStill()
    const [intent, run] = draw()
    if (isStill) return this.actAtStandstill(intent, run)
    await this.record(intent, run, false)
    if (chance.happens(0.3)) await this.standStill()
  }

  /** The workers must stand still already. */
  async actAtStandstill(intent: Intent, run: () => Promise<Report>): Promise<void> {
    const report = await this.record(intent, run, true)
    const { effect, queue, scope, takesDescendants, isPartial } = intent
    const root = this.scene.jobs.get(scope.id ?? '')
    if (report.isChanged && !isPartial && root?.queue === queue && (takesDescendants || effect === 'retry'))
      await this.glimpse(intent.call, root.name, effect !== 'retry')
    await this.standStill()
  }

  /** Looks at once at what a call on a flow has done. A standstill must follow. A full node adds children whenever it has room. */
  async glimpse(call: string, root: string, removes: boolean): Promise<void> {
    const { scene } = this
    if (scene.world.room !== null) return
    const names = await unfinishedNames(scene)
    scene.events.push({ type: 'glimpse', at: scene.tick(), call, root, removes, names })
  }

  /** Makes a call that changes no job. */
  async ask(call: string, run: () => Promise<unknown>, mayFailWith: readonly string[] = []): Promise<void> {
    await this.record(
      { call, queue: 'main', effect: 'none', scope: {}, mayFailWith },
      () => run().then(() => ({})),
      false,
    )
  }

  /** `isStill`: nothing else happens between the standstills around it. */
  async record(intent: Intent, run: () => Promise<Report>, isStill: boolean): Promise<Report> {
    const { scene } = this
    const asked = scene.tick()
    const outcome: Report = await run().catch(error =>
      error.code === 'FLOW_INCOMPLETE'
        ? { isIncomplete: true, isPartial: true }
        : { refusal: refusalOf(error) },
    )
    scene.events.push({ type: 'act', ...intent, ...outcome, isStill, asked, heard: scene.tick() })
    return outcome
  }

  /** Lets the workers run until no job begins any more. Nothing is judged by this, so it may end early. */
  async catchUp(): Promise<void> {
    await this.workers.resume()
    for (let idle = 0, begun = -1; idle < IDLE_POLLS; begun = this.workers.begun) {
      await this.#settle()
      idle = begun === this.workers.begun ? idle + 1 : 0
    }
  }

  async #settle(): Promise<string> {
    const [, ...views] = await Promise.all([
      pause(POLL_MS),
      ...QUEUES.map(queue => described(this.scene, queue)),
    ])
    return JSON.stringify(
      views.map(({ phases, dying, ofStatuses }) => [phases, dying, ofStatuses?.flows?.children]),
    )
  }

  /**
   * Pauses the workers, and looks until nothing changes and no law is broken. An outcome or a child that is still on its way breaks
   * some law for a moment, so only a breach that stays is one.
   */
  async standStill({
    isEnd = false,
    ...depth
  }: Depth & { readonly isEnd?: boolean } = {}): Promise<Standstill> {
    const { scene } = this
    await this.workers.pause()
    const end = performance.now() + this.#patienceMs
    for (let before = await this.#settle(); ;) {
      const isLastTry = performance.now() > end
      const since = scene.now
      const views = await Promise.all(
        QUEUES.map(async queue => [queue, await viewOf(scene, queue, queue === 'main' ? depth : {})]),
      )
      const look: Standstill = {
        type: 'standstill',
        at: scene.tick(),
        since,
        time: scene.now,
        isEnd,
        views: Object.fromEntries(views),
      }
      const after = await this.#settle()
      // Counts that never come to rest are judged too, and break the law on lists.
      const ruling =
        after === before || performance.now() > end + 4 * this.#patienceMs
          ? ruled(judge({ world: scene.world, events: [...scene.events, look] }), KNOWN)
          : null
      before = after
      if (ruling === null || (ruling.open.length > 0 && !isLastTry)) continue
      scene.events.push(look)
      this.lastStandstill = look
      this.ruling = ruling
      if (ruling.open.length > 0) throw new LawIsBroken()
      return look
    }
  }
}
