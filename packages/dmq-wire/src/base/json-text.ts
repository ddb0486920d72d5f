/** Yields the object as JSON text, with the list `name` as its last field. Each item of the list is given as pieces of text. */
export function* withList(
  object: object,
  name: string,
  items: Iterable<Iterable<string>>,
): Generator<string> {
  const start = JSON.stringify(object).slice(0, -1)
  yield `${start}${start === '{' ? '' : ','}${JSON.stringify(name)}:[`
  let isFirst = true
  for (const item of items) {
    if (!isFirst) yield ','
    isFirst = false
    yield* item
  }
  yield ']}'
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
