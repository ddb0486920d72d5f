import { closed } from 'dmq-wire/rest/fields'
import Type from 'typebox'

/** With events of at most 3 KB, so many fit into one batch. */
export const AUDIT_EVENTS_AT_ONCE = 250

/** A later release may add fields, so the leader stores what it gets. */
export const AuditEventsBody = Type.Object(
  {
    events: Type.Array(Type.Object({ id: Type.String() }, { additionalProperties: true }), {
      minItems: 1,
      maxItems: AUDIT_EVENTS_AT_ONCE,
    }),
  },
  closed,
)
