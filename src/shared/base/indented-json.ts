/** JSON that is nested deeper is shown as it is: its margins would take more space than its text. */
const DEPTH_MAX = 30

/** Gives JSON margins. Only white space changes, so numbers keep all their digits. Null: it is no JSON, or too deep. */
export function indented(text: string): string | null {
  try {
    JSON.parse(text)
  } catch {
    return null
  }
  let out = ''
  let depth = 0
  let isInText = false
  const line = (): string => `\n${'  '.repeat(depth)}`
  for (let i = 0; i < text.length && depth <= DEPTH_MAX; i++) {
    const one = text[i]!
    if (isInText || one === '"') {
      out += one === '\\' ? one + text[++i] : one
      if (one === '"') isInText = !isInText
    } else if (/^(\[\]|\{\})/.test(text.slice(i, i + 2))) out += one + text[++i]
    else if ('{['.includes(one)) out += (++depth && one) + line()
    else if ('}]'.includes(one)) out += (depth-- && line()) + one
    else if (one === ',') out += one + line()
    else if (one === ':') out += ': '
    else if (one > ' ') out += one
  }
  return depth > DEPTH_MAX ? null : out
}
