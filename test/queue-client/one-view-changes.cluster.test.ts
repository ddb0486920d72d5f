// The calls that change a job, and all commands, on a job of each library in each state.

import { CHANGING_CALLS } from './one-view/calls.ts'
import { CHANGING_COMMANDS, LOOKING_COMMANDS } from './one-view/commands.ts'
import { testTable } from './one-view/table.ts'

testTable({ looking: LOOKING_COMMANDS, changing: { ...CHANGING_CALLS, ...CHANGING_COMMANDS } })
