import type { ForeignNode } from '../../shared/base/foreign-nodes.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import type { ControllerEvents } from './events.ts'

/** Report of another metadata node about itself. */
export type MetadataReport = {
  readonly nodeId: number
  readonly version: number
  readonly stateHash: string | null
  /** Epoch milliseconds. */
  readonly at: number
  /** Version that the controller had when the report arrived. */
  readonly controllerVersion: number
  /** Null: there is nothing to compare with. */
  readonly agrees: boolean | null
  readonly strangers: readonly ForeignNode[]
}

/**
 * Keeps the metadata versions that the other metadata nodes report in their heartbeats to the controller. It raises an
 * event for a node that has another state hash at the same version, or that still lacks at one heartbeat what the
 * controller had at the one before.
 */
export class MetadataReports {
  readonly #metadata: MetadataState
  readonly #clock: Clock
  readonly #events: ControllerEvents
  readonly #reports = new Map<number, MetadataReport>()

  constructor(parts: { metadata: MetadataState; clock: Clock; events: ControllerEvents }) {
    this.#metadata = parts.metadata
    this.#clock = parts.clock
    this.#events = parts.events
  }

  of(nodeId: number): MetadataReport | undefined {
    return this.#reports.get(nodeId)
  }

  heard(
    nodeId: number,
    version: number,
    stateHash: string | null,
    strangers: readonly ForeignNode[] = [],
  ): MetadataReport {
    const before = this.#reports.get(nodeId)
    const agrees = stateHash === null ? null : this.#metadata.hashes.agrees(version, stateHash)
    const controllerVersion = this.#metadata.image.version
    const report = {
      nodeId,
      version,
      stateHash,
      at: this.#clock.epoch(),
      controllerVersion,
      agrees,
      strangers,
    }
    this.#reports.set(nodeId, report)

    if (agrees === false && before?.agrees !== false) {
      const expected = this.#metadata.hashes.at(version)!
      this.#events.diverged({ kind: 'metadata', nodeId, version, stateHash: stateHash!, expected })
    }
    if (before !== undefined && version < before.controllerVersion)
      this.#events.metadataBehind({ nodeId, version, expected: before.controllerVersion })
    return report
  }
}
