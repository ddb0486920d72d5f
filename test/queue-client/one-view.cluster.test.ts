// Tracking decides what is remembered of a job, and never where it is found. `one-view-changes.cluster.test.ts` has the other rows of the table.

import { LOOKING_CALLS } from './one-view/calls.ts'
import { testTable } from './one-view/table.ts'

testTable({ looking: LOOKING_CALLS, changing: {} })
