import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { DmqError } from 'dmq-wire/base/errors'
import { withoutScheme } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import { type ForeignNodes, foreignNodeName, type Sender } from '../../shared/base/foreign-nodes.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { MetadataProcess } from '../../shared/protocol/rest/node-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { StorageUpdate } from '../../shared/protocol/rest/storage-update.ts'
import type { MetadataCopy } from './copy/metadata-copy.ts'
import type { LearnedUrls } from './learned-urls.ts'
import type { MetadataNodes } from './metadata-nodes.ts'

type Parts = {
  readonly metadataNodes: MetadataNodes
  readonly copy: MetadataCopy
  readonly learnedUrls: LearnedUrls
  readonly strangers: ForeignNodes
  readonly clock: Pick<Clock, 'monotonic'>
}

/**
 * What the trusted nodes say of a sender. `unknown`: those that could tell do not answer, and the sender is where it should be.
 * `replaced`: another process answers at its address.
 */
type Verdict =
  | { readonly kind: 'vouched' | 'unknown' }
  | { readonly kind: 'foreign' | 'replaced'; readonly reason: string }

const ASK_MS = 1_000
/** Earlier processes stay known, since their requests may arrive late. */
const PROCESSES_MAX = 256
/** The last requests of a process that has ended arrive within this time of each other. */
const LATE_MS = 5_000

/**
 * Decides whose requests a storage node takes for those of its metadata nodes. The controller of a copy of the cluster has the
 * same cluster id and key, knows this node's address, and is soon in a higher term. If it were followed, whatever is deleted in
 * the copy would be deleted here.
 *
 * So a process counts only if a node at a trusted address has named it. Trusted are the addresses of the configuration, and those
 * that the controller names. Its answer to each heartbeat names all processes, so a failover waits for no further request.
 */
export class MetadataSenders {
  readonly #parts: Parts
  readonly #incarnationIds = new BoundedMap<string, true>(PROCESSES_MAX)
  readonly #asking = new Map<string, Promise<Verdict>>()
  /** When each process was first found to be replaced. */
  readonly #replacedAt = new BoundedMap<string, number>(PROCESSES_MAX)

  constructor(parts: Parts) {
    this.#parts = parts
  }

  load(): void {
    this.#parts.metadataNodes.learnedUrls = this.#parts.learnedUrls.load()
  }

  /** Takes the members of the quorum from the controller's answer to a heartbeat. */
  learn(nodes: readonly MetadataProcess[]): void {
    const urls = nodes.map(({ url }) => url).sort()
    this.#parts.metadataNodes.learnedUrls = urls
    this.#parts.learnedUrls.save(urls)
    this.#vouchFor(nodes)
  }

  #vouchFor(nodes: readonly MetadataProcess[]): void {
    for (const { incarnationId } of nodes) {
      if (incarnationId === null || this.#incarnationIds.has(incarnationId)) continue
      this.#incarnationIds.set(incarnationId, true)
      this.#parts.strangers.admitted(incarnationId)
    }
  }

  /** Rejects with NODE_NOT_RECOGNIZED or CLUSTER_ID_MISMATCH. Returns nothing for a sender that is known, or names no process. */
  check(sender: Sender): Promise<void> | undefined {
    const { incarnationId } = sender
    if (incarnationId === null || this.#incarnationIds.has(incarnationId)) return undefined
    return this.#checkUnknown(sender, incarnationId)
  }

  async #checkUnknown(sender: Sender, incarnationId: string): Promise<void> {
    this.#requireOurs(sender.clusterId)
    const asking =
      this.#asking.get(incarnationId) ?? this.#ask(sender).finally(() => this.#asking.delete(incarnationId))
    this.#asking.set(incarnationId, asking)
    const verdict = await asking
    if (verdict.kind === 'replaced' && this.#mayHaveEnded(incarnationId))
      throw new DmqError('NODE_NOT_RECOGNIZED', `${foreignNodeName(sender)} is refused: ${verdict.reason}`)
    if (verdict.kind === 'foreign' || verdict.kind === 'replaced') throw this.#refusal(sender, verdict.reason)
    if (verdict.kind === 'unknown')
      throw new DmqError(
        'NODE_NOT_RECOGNIZED',
        `this storage node does not reach metadata node ${sender.id} at its address`,
      )
  }

  /** A node that has restarted is not a finding. A copy under the same name is, and it goes on sending. */
  #mayHaveEnded(incarnationId: string): boolean {
    const now = this.#parts.clock.monotonic()
    const first = this.#replacedAt.get(incarnationId) ?? now
    this.#replacedAt.set(incarnationId, first)
    return now - first < LATE_MS
  }

  /** Checks a push that names no process, by the address of its controller: one that was made by hand. */
  async checkPush(
    sender: Sender | undefined,
    { clusterId, controllerId, controllerUrl, controllerTerm }: StorageUpdate,
  ): Promise<void> {
    const { metadataNodes, copy } = this.#parts
    this.#requireOurs(clusterId)
    // It changes nothing, and its answer tells a deposed controller so.
    if (controllerTerm < (copy.controller?.term ?? 0)) return
    const pusher = { kind: 'metadata', id: controllerId, url: controllerUrl, incarnationId: null } as const
    if (sender !== undefined)
      throw this.#refusal(
        pusher,
        'it runs a release that is too old for the metadata.version of this cluster',
      )
    const isKnown = copy.controller?.url === controllerUrl || metadataNodes.urls.includes(controllerUrl)
    if (!isKnown && !(await metadataNodes.namesController(controllerUrl)))
      throw this.#refusal(pusher, this.#unnamedText())
  }

  #requireOurs(clusterId: string | null): void {
    const { copy } = this.#parts
    if (clusterId !== null && !copy.isOurs(clusterId))
      throw new DmqError(
        'CLUSTER_ID_MISMATCH',
        `this storage node belongs to cluster ${copy.clusterId}, the sender to cluster ${clusterId}`,
      )
  }

  /** Asks all trusted nodes at once, and waits for no more once one has named the sender. */
  async #ask(sender: Sender): Promise<Verdict> {
    const { urls } = this.#parts.metadataNodes
    const isVouched = (): boolean => this.#incarnationIds.has(sender.incarnationId!)
    const answered = new Set<string>()
    const askOne = async (url: string): Promise<void> => {
      if (await this.#askAt(url)) answered.add(url)
      if (!isVouched()) throw new Error('it names other processes')
    }
    await Promise.any(urls.map(askOne)).catch(() => {})

    const { url } = sender
    if (isVouched()) return { kind: 'vouched' }
    if (url === null || !urls.includes(url)) return { kind: 'foreign', reason: this.#unnamedText() }
    return answered.has(url)
      ? { kind: 'replaced', reason: `another process answers at ${withoutScheme(url)}` }
      : { kind: 'unknown' }
  }

  /** Learns the processes that the node at an address names. Resolves with whether it has answered. */
  async #askAt(url: string): Promise<boolean> {
    const { metadataNodes, copy } = this.#parts
    try {
      const { clusterId, nodes } = await callNode(
        { http: metadataNodes.http, url, timeoutMs: ASK_MS },
        routes.listMetadataProcesses,
      )
      if (clusterId === null || copy.isOurs(clusterId)) this.#vouchFor(nodes)
      return true
    } catch {
      return false
    }
  }

  #unnamedText(): string {
    const known = this.#parts.metadataNodes.urls.map(withoutScheme).join(', ')
    return `none of the metadata nodes that this storage node knows (${known.slice(0, 800)}) names it`
  }

  #refusal(sender: Omit<Sender, 'clusterId'>, reason: string): DmqError {
    this.#parts.strangers.refused(sender, reason)
    return new DmqError('NODE_NOT_RECOGNIZED', `${foreignNodeName(sender)} is refused: ${reason}`)
  }
}
