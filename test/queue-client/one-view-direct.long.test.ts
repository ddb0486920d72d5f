// The whole table of `one-view.test.ts` and `one-view.long.test.ts`, in direct queues.

import { CHANGING_CALLS, LOOKING_CALLS } from './one-view/calls.ts'
import { CHANGING_COMMANDS, LOOKING_COMMANDS } from './one-view/commands.ts'
import { testTable } from './one-view/table.ts'

testTable(
  {
    looking: { ...LOOKING_CALLS, ...LOOKING_COMMANDS },
    changing: { ...CHANGING_CALLS, ...CHANGING_COMMANDS },
  },
  true,
)
