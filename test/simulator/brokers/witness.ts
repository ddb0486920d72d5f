import type { Leadership } from '../../../src/metadata-node/consensus/consensus.ts'
import type { MetadataProcess } from '../cluster/metadata-process.ts'
import { Witness, type WitnessParts } from '../witness.ts'

/** Hears of the metadata nodes in a run with storage nodes. */
export type MetadataListener = {
  opened(process: MetadataProcess): void
  changed(process: MetadataProcess, leadership: Leadership): void
}

/** The same witness, which also tells a listener of the metadata nodes, as their server is told. */
export class BrokerWitness extends Witness {
  readonly #listener: MetadataListener

  constructor(parts: WitnessParts, listener: MetadataListener) {
    super(parts)
    this.#listener = listener
  }

  override opened(process: MetadataProcess): void {
    super.opened(process)
    this.#listener.opened(process)
  }

  override changed(process: MetadataProcess, leadership: Leadership): void {
    super.changed(process, leadership)
    this.#listener.changed(process, leadership)
  }
}
