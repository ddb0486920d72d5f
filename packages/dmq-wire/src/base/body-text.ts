/** Returns the value of a body of JSON. Other text stays as it is, and an empty body is null. */
export function bodyIn(text: string): unknown {
  if (text === '') return null
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
