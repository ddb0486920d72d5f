// Who works a queue or reads its events, for the lists of BullMQ.

import Type, { type Static } from 'typebox'
import { closed } from './fields.ts'
import { flag, nonEmpty } from './job-fields.ts'

const ofClient = {
  name: nonEmpty('that no other client has', 100),
  role: Type.Enum(['worker', 'events'], { description: 'events: it reads those' }),
}

export const PresenceBody = Type.Object(
  {
    client: Type.Optional(
      Type.Object(
        { ...ofClient, leaves: flag('true: it is listed no longer') },
        { ...closed, description: 'it is listed for 25 seconds. Left out: the list is returned' },
      ),
    ),
  },
  closed,
)
export type PresenceBody = Static<typeof PresenceBody>

export const Presence = Type.Object({
  clients: Type.Array(Type.Object(ofClient), {
    description: 'up to 10,000. Empty if the request names a client',
  }),
})
export type Presence = Static<typeof Presence>
