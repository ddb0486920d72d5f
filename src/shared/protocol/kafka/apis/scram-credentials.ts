import { bytes, i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const outcome = { errorCode: i16, errorMessage: text.nullable() }

/** Users who log in with a password. */
export const describeUserScramCredentials = api({
  key: 50,
  name: 'DescribeUserScramCredentials',
  versions: [0, 0],
  flexible: 0,
  request: { users: list(struct({ name: text })).nullable() },
  response: {
    throttleTimeMs: i32,
    ...outcome,
    results: list(
      struct({ user: text, ...outcome, credentialInfos: list(struct({ mechanism: i8, iterations: i32 })) }),
    ),
  },
  refuse: ({ users }, error) => ({ results: (users ?? []).map(() => error) }),
})

export const alterUserScramCredentials = api({
  key: 51,
  name: 'AlterUserScramCredentials',
  versions: [0, 0],
  flexible: 0,
  request: {
    deletions: list(struct({ name: text, mechanism: i8 })),
    upsertions: list(
      struct({ name: text, mechanism: i8, iterations: i32, salt: bytes, saltedPassword: bytes }),
    ),
  },
  response: { throttleTimeMs: i32, results: list(struct({ user: text, ...outcome })) },
  refuse: (request, error) => ({ results: usersIn(request).map(user => ({ user, ...error })) }),
})

type Named = readonly { readonly name: string }[]

/** Returns the users of a request, each once. */
export function usersIn({
  deletions,
  upsertions,
}: {
  readonly deletions: Named
  readonly upsertions: Named
}): string[] {
  return [...new Set([...deletions, ...upsertions].map(({ name }) => name))]
}
