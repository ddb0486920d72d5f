import { Id, open, Version } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'

export const AllocateProducerIdsBody = Type.Object({ brokerId: Id, brokerEpoch: Version }, open)
export type AllocateProducerIdsBody = Static<typeof AllocateProducerIdsBody>

export const ProducerIdBlock = Type.Object(
  { first: Version, count: Version },
  { description: 'a range of ids from first on, which nobody else gets' },
)
export type ProducerIdBlock = Static<typeof ProducerIdBlock>
