// A purge in one request. `bulk-schemas.ts` has the purge in steps, and the counts of both.

import Type, { type Static } from 'typebox'
import { closed } from './fields.ts'
import { flag, oneOf } from './job-fields.ts'
import { PHASES } from './job-phases.ts'

export const PURGED_STATES = [...PHASES, 'delayed', 'active', 'failed'] as const
export type PurgedState = (typeof PURGED_STATES)[number]
const PurgedState = Type.Optional(
  oneOf(PURGED_STATES, 'only the jobs in this state. available has the blocked ones too'),
)

export const PurgeBody = Type.Object(
  {
    state: PurgedState,
    dead: flag('true: the dead jobs, and no others'),
    dryRun: flag('true: counts, and drops nothing'),
  },
  closed,
)
export type PurgeBody = Static<typeof PurgeBody>
