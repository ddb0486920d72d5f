// Who works a queue or reads its events, for the lists of BullMQ.

import Type, { type Static } from 'typebox'
import { closed } from './fields.ts'

const ofClient = {
  name: Type.String({ minLength: 1, maxLength: 100, description: 'that no other client has' }),
  role: Type.Enum(['worker', 'events'], { description: 'events: it reads those' }),
}

export const PresenceBody = Type.Object(
  {
    client: Type.Optional(
      Type.Object(
        { ...ofClient, leaves: Type.Optional(Type.Boolean({ description: 'true: it is listed no longer' })) },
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
