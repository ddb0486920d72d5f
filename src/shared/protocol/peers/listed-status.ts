// A job as its leader lists it to another node.

import { ShownRecord } from 'dmq-wire/rest/letter-schemas'
import { JobStatus } from 'dmq-wire/rest/status-schemas'
import Type, { type Static } from 'typebox'

const number = Type.Number()

/** `cursor`: a page that is asked for with it begins behind this job. `sequence`: its place in its list. `origin`: the event of which it was made. */
export const ListedStatus = Type.Object({
  status: JobStatus,
  record: ShownRecord,
  cursor: Type.String(),
  sequence: number,
  origin: Type.Optional(Type.Object({ partition: number, offset: number })),
  isDecoded: Type.Optional(Type.Literal(true)),
})
export type ListedStatus = Static<typeof ListedStatus>
