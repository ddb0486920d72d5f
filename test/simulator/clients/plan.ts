import type { Chance } from '../../harness/chance.ts'
import { COMPACTED } from '../brokers/operator.ts'

/** Plan for the clients of a run: their work and their faults. */
export type ClientPlan = {
  readonly writers: number
  /** Members of the group that reads. */
  readonly readers: number
  /** Members of the group that copies. */
  readonly pipelines: number
  /** Partitions that are written to. */
  readonly inputs: number
  /** Partitions that pipelines write to. */
  readonly outputs: number
  /** Set when the process that replaces a pipeline has the same transactional id, and so fences it. Otherwise an open transaction has to time out. */
  readonly keepsIds: boolean
  /** Each transaction has an epoch of its own (`transaction.version` 2). */
  readonly hasEpochs: boolean
  /** Set when the process that replaces a member is the same member for its group (KIP-345). */
  readonly isStatic: boolean
  /** Configuration of the changelog, to which transactions write records with keys, as those of Kafka Streams do. Null: there is none. */
  readonly changelog: Readonly<Record<string, string>> | null
  /** Idempotent producers that write to the changelog, too. */
  readonly changelogWriters: number
  /** Set when producers without idempotence write to other topics meanwhile. */
  readonly hasPlainProducers: boolean
  readonly transactionMs: number
  readonly thinkMs: number
  /** Protocols of the groups' members: each process picks one. */
  readonly protocols: readonly ('classic' | 'consumer')[]
  readonly faultEveryMs: number
  readonly silentMs: number
  readonly absentMs: number
}

const RETAINED = { 'retention.bytes': '3000' }

export function drawClientPlan(chance: Chance): ClientPlan {
  return {
    writers: chance.between(1, 2),
    readers: chance.between(1, 3),
    pipelines: chance.between(1, 3),
    inputs: chance.between(1, 4),
    outputs: chance.between(1, 3),
    keepsIds: chance.happens(0.6),
    hasEpochs: chance.happens(0.5),
    isStatic: chance.happens(0.3),
    changelog: chance.pick([null, RETAINED, COMPACTED, COMPACTED, { ...COMPACTED, ...RETAINED }]),
    changelogWriters: chance.between(0, 2),
    hasPlainProducers: chance.happens(0.3),
    transactionMs: chance.pick([2_000, 10_000]),
    protocols: chance.pick([['classic'], ['classic'], ['consumer'], ['classic', 'consumer']] as const),
    thinkMs: chance.pick([50, 150]),
    faultEveryMs: chance.pick([1_000, 3_000, 10_000]),
    silentMs: chance.pick([500, 4_000, 8_000]),
    absentMs: chance.pick([100, 2_000]),
  }
}
