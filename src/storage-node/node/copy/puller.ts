import { callNode } from 'dmq-wire/rest/client/call'
import { reasonOf } from 'dmq-wire/rest/client/request-failed'
import { requestOf, targetOf } from 'dmq-wire/rest/request'
import type { Clock } from '../../../shared/io/clock.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { BrokerEvents } from '../events.ts'
import type { BrokerMeasures } from '../measures.ts'
import type { MetadataNodes } from '../metadata-nodes.ts'
import type { Pairing } from '../pairing.ts'
import { readImageStream } from './image-stream.ts'
import type { MetadataCopy, Outcome } from './metadata-copy.ts'

type Parts = {
  readonly metadataNodes: MetadataNodes
  readonly copy: MetadataCopy
  readonly pairing: Pairing
  readonly clock: Clock
  readonly events: BrokerEvents
  readonly measures: BrokerMeasures
  /** Called when the copy has changed. */
  readonly changed: () => void
  /** Called when the copy was found to be wrong: the last chance to report it before it is replaced. */
  readonly diverged: () => Promise<void>
}

const TIMEOUT_MS = 10_000
const IDLE_MS = 20_000

/**
 * Fetches metadata from the metadata nodes: the changes since this node's version or, if that is too old, the whole image
 * as a stream. The pair is asked first. A copy that is wrong is replaced as a whole, by the controller's if it can be
 * reached.
 */
export class Puller {
  readonly #parts: Parts
  #pulling: Promise<void> | null = null
  /** Newest version that some node is known to have. A node that lacks it does not have everything. */
  #target = 0
  /** The copy is wrong: an image of at least this version replaces it. Null: it is not. */
  #wrongBelow: number | null = null

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isWrong(): boolean {
    return this.#wrongBelow !== null
  }

  /**
   * Fetches the missing metadata, from one node after the other until `version` is here. One pull runs at a time: a call
   * meanwhile gets the one under way. Never throws.
   */
  pull(version = 0): Promise<void> {
    this.#target = Math.max(this.#target, version)
    this.#pulling ??= this.#pull().finally(() => {
      this.#pulling = null
    })
    return this.#pulling
  }

  /** Replaces this node's metadata, which is wrong, by an image of at least `version`: now, or with the next pull that succeeds. */
  async replace(version: number): Promise<void> {
    this.#wrong(version)
    await this.pull()
    // A pull that was under way may have ended without replacing it.
    if (this.#wrongBelow !== null) await this.pull()
  }

  /** Asks the pair for changes, to see whether it is there. */
  async probe(): Promise<void> {
    const { pairing, clock } = this.#parts
    const url = pairing.probed(clock.monotonic())
    if (url === null || this.#pulling !== null) return
    this.#pulling = this.#firstOf([url], each => this.#readChanges(each)).finally(() => {
      this.#pulling = null
    })
    await this.#pulling
  }

  #wrong(version: number): void {
    if (this.#wrongBelow === null) this.#parts.events.diverged({ version: this.#parts.copy.image.version })
    this.#wrongBelow = version
  }

  async #pull(): Promise<void> {
    const { pairing, copy, clock } = this.#parts
    const controller = copy.controller?.url ?? null
    if (this.#wrongBelow === null)
      await this.#firstOf(pairing.order(controller, clock.monotonic()), url => this.#readChanges(url))
    if (this.#wrongBelow === null) return
    await this.#parts.diverged()
    const order = [controller, ...pairing.order(controller, clock.monotonic())]
    await this.#firstOf([...new Set(order)].filter(isAddress), url => this.#readWhole(url))
  }

  /** Asks one node after the other, until one has answered and nothing is known to be missing. */
  async #firstOf(urls: readonly string[], read: (url: string) => Promise<void>): Promise<void> {
    const { pairing, clock, events, copy } = this.#parts
    for (const url of urls) {
      try {
        await read(url)
        pairing.succeeded(url)
        if (this.#wrongBelow !== null || copy.image.version >= this.#target) return
      } catch (error) {
        pairing.failed(url, clock.monotonic())
        this.#parts.measures.pulls.failed += 1
        events.metadataRefused({ reason: `${url}: ${reasonOf(error)}` })
      }
    }
  }

  async #readChanges(url: string): Promise<void> {
    const { copy, events } = this.#parts
    for (;;) {
      const { head } = copy
      if (head === null) return this.#readWhole(url)

      const { outcome, more, version } = await this.#readDelta(url, head)
      if (copy.image.version > head.version) {
        events.metadata({ version: copy.image.version, by: 'pull' })
        this.#parts.changed()
      }

      if (outcome === 'diverged') return this.#wrong(version)
      if (outcome === 'gap') return this.#readWhole(url)
      if (!more || copy.image.version === head.version) return
    }
  }

  async #readDelta(url: string, { version, recoveryEpoch }: { version: number; recoveryEpoch: number }) {
    const { copy, metadataNodes } = this.#parts
    const query = { since: version, recoveryEpoch, form: 'commands' } as const
    const answer = await callNode({ http: metadataNodes.http, url, timeoutMs: TIMEOUT_MS }, routes.sync, {
      query,
    })
    const { clusterId } = answer
    if (clusterId === null || !copy.isOurs(clusterId)) throw this.#elsewhere(clusterId)
    if (answer.snapshot !== undefined || !('fromVersion' in answer))
      return { outcome: 'gap', more: false, version: answer.version }

    this.#parts.measures.pulls.delta += 1
    const outcome: Outcome = copy.applyDelta({ ...answer, clusterId })
    return { outcome, more: answer.more === true, version: answer.version }
  }

  async #readWhole(url: string): Promise<void> {
    const { copy, metadataNodes, events } = this.#parts
    const wrongBelow = this.#wrongBelow
    const request = requestOf(routes.syncSnapshot, { query: { minVersion: wrongBelow ?? undefined } })
    const stream = metadataNodes.http.stream({ url: `${url}${targetOf(request)}`, idleMs: IDLE_MS })
    const { head, image } = await readImageStream(stream, () => this.#pause())
    if (!copy.isOurs(head.clusterId)) throw this.#elsewhere(head.clusterId)

    const force = wrongBelow !== null && wrongBelow === this.#wrongBelow
    if (copy.install(head, image, force) !== 'applied') return
    if (force) this.#wrongBelow = null

    this.#parts.measures.pulls.snapshot += 1
    events.metadata({ version: copy.image.version, by: 'snapshot' })
    // Versions of another recovery epoch mean something else.
    this.#target = 0
    this.#parts.changed()
  }

  #pause(): Promise<void> {
    return new Promise(resolve => this.#parts.clock.afterPending(resolve))
  }

  #elsewhere(clusterId: string | null): Error {
    return new Error(
      `it belongs to cluster ${clusterId}, this node to ${this.#parts.copy.clusterId}. ` +
        'Start this node with the services.json of its own cluster, or with an empty data directory.',
    )
  }
}

function isAddress(url: string | null): url is string {
  return url !== null && url !== ''
}
