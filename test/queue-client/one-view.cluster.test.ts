// The calls that look at a job, on one of each library in each state. `one-view-changes.cluster.test.ts` has the other rows of the table.

import { LOOKING_CALLS } from './one-view/calls.ts'
import { testTable } from './one-view/table.ts'

testTable({ looking: LOOKING_CALLS, changing: {} })
