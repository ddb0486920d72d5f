import { type Decision, reject } from '../decision.ts'
import type { Image } from '../image.ts'
import { staleEpoch, unknownBroker } from './register-broker.ts'

/** Gives a broker a block of producer ids that nobody had before and nobody else will have. */
export type AllocateProducerIdsCommand = {
  readonly type: 'AllocateProducerIdsCommand'
  readonly time: number
  readonly brokerId: number
  readonly brokerEpoch: number
  /** The first id of the block. Only the first of two commands with the same one gives ids out. */
  readonly first: number
  readonly count: number
}

export function decide(
  image: Image,
  { brokerId, brokerEpoch, first, count }: AllocateProducerIdsCommand,
): Decision {
  const broker = image.broker(brokerId)
  if (broker === undefined) return unknownBroker(brokerId)
  if (broker.brokerEpoch !== brokerEpoch) return staleEpoch(broker, brokerEpoch)
  const { cluster } = image
  const next = cluster.nextProducerId ?? 0
  if (first < next)
    return reject(
      'INVALID_UPDATE_VERSION',
      `producer ids below ${next} are given; ${first} was to be the next. Ask again`,
    )
  return { changes: [{ kind: 'clusterSet', cluster: { ...cluster, nextProducerId: first + count } }] }
}
