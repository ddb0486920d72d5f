import { i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** The groups that a broker coordinates. */
export const listGroups = api({
  key: 16,
  name: 'ListGroups',
  versions: [0, 5],
  flexible: 3,
  request: { statesFilter: list(text).since(4), typesFilter: list(text).since(5) },
  response: {
    throttleTimeMs: i32.since(1),
    errorCode: i16,
    groups: list(
      struct({ groupId: text, protocolType: text, groupState: text.since(4), groupType: text.since(5) }),
    ),
  },
})
