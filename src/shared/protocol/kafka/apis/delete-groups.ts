import { i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Deletes groups without members, and the offsets that they have committed. */
export const deleteGroups = api({
  key: 42,
  name: 'DeleteGroups',
  versions: [0, 3],
  flexible: 2,
  request: { groupsNames: list(text) },
  response: {
    throttleTimeMs: i32,
    results: list(
      struct({ groupId: text, errorCode: i16, errorMessage: text.since(3).nullable(3).or(null).omissible() }),
    ),
  },
  refuse: ({ groupsNames }, { errorCode }) => ({
    results: groupsNames.map(groupId => ({ groupId, errorCode })),
  }),
})
