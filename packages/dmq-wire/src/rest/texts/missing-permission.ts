// A refusal has no fields for its user or its permission, in any release. So its text is written here, and read only here.

export function missingPermissionText(principal: string, right: string): string {
  return `${principal} lacks the right ${right}; dmq explain access tells an administrator why`
}

/** `fact`: the text without its advice. `user` undefined: the text is another one, which names nobody. */
export function missingPermissionOf(message: string): {
  fact: string
  user: string | undefined
  isWrite: boolean
} {
  return {
    fact: message.split(';')[0]!,
    user: /User:(\S+)/.exec(message)?.[1],
    isWrite: /\bWRITE\b/.test(message),
  }
}
