import { callNode } from 'dmq-wire/rest/client/call'
import type { ForeignNodes } from '../../shared/base/foreign-nodes.ts'
import type { Clock, Timer } from '../../shared/io/clock.ts'
import { type ClusterKey, proverOf } from '../../shared/io/cluster-key.ts'
import type { HttpSender } from '../../shared/io/http-client.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Leadership } from '../consensus/consensus.ts'
import type { MetadataState } from './metadata-state.ts'

const INTERVAL_MS = 30_000
const TIMEOUT_MS = 5_000

type Parts = {
  readonly nodeId: number
  readonly metadata: MetadataState
  readonly clock: Clock
  readonly key: ClusterKey
  readonly http: HttpSender
  readonly strangers: Pick<ForeignNodes, 'recent'>
  readonly leadership: () => Leadership
  readonly urlOf: (nodeId: number) => string | undefined
}

/** Tells the controller every 30 seconds what this metadata node has: version and state hash, and whom it has refused. */
export class MetadataHeartbeats {
  readonly #parts: Parts
  #timer: Timer | null = null
  #stopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  start(): void {
    this.#timer = this.#parts.clock.timer(INTERVAL_MS, () => {
      // A failure needs no handling: the next heartbeat is sent anyway.
      void this.beat().catch(() => {})
      if (!this.#stopped) this.start()
    })
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  /** Sends one heartbeat; none if this node is the controller, or knows none. */
  async beat(): Promise<void> {
    const { nodeId, metadata, clock, key, http, leadership, urlOf, strangers } = this.#parts
    const { leader } = leadership()
    const url = leader === null || leader === nodeId ? undefined : urlOf(leader)
    if (url === undefined) return

    const { version: metadataVersion, stateHash } = metadata.image
    await callNode(
      { http, url, timeoutMs: TIMEOUT_MS, prove: proverOf(key, clock) },
      routes.serviceHeartbeat,
      {
        body: {
          serviceId: nodeId,
          serviceType: 'METADATA',
          metadataVersion,
          stateHash,
          timestamp: clock.epoch(),
          strangers: strangers.recent,
        },
      },
    )
  }
}
