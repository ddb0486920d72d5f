/** What a parser returns: the value that it has read, or a message that says what is wrong with its input. */
export type Result<Value> =
  { readonly ok: true; readonly value: Value } | { readonly ok: false; readonly error: string }

export function ok<Value>(value: Value): Result<Value> {
  return { ok: true, value }
}

export function failure(error: string): Result<never> {
  return { ok: false, error }
}

/** Returns the value, or throws the error that `errorOf` makes of the message. */
export function unwrap<Value>(
  result: Result<Value>,
  errorOf = (message: string) => new Error(message),
): Value {
  if (result.ok) return result.value
  throw errorOf(result.error)
}
