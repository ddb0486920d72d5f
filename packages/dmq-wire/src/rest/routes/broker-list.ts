import { BrokerListSchema, ListBrokersQuery } from '../broker-schemas.ts'
import { metadataRoute } from '../route.ts'

/** A library that was given a metadata node finds the storage nodes here. */
export const listBrokers = metadataRoute({
  name: 'listBrokers',
  method: 'GET',
  path: '/brokers',
  needs: 'login',
  schema: {
    summary: 'Brokers by id.',
    querystring: ListBrokersQuery,
    response: { 200: BrokerListSchema },
  },
})
