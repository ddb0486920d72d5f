/** What differs between failures of one cause, in the order in which it is looked for. No pattern scans far back, since workers write the reasons. */
const VARYING: readonly (readonly [RegExp, string])[] = [
  [/\b[a-z]{2,10}:\/\/[^\s"'<>)]+/gi, '<url>'],
  [/[\w.+-]{1,64}@[a-z\d-]+(?:\.[a-z\d-]+)+/gi, '<email>'],
  [/\b\d{1,3}(?:\.\d{1,3}){3}(?::\d{1,5})?\b|\[[\da-f]{0,4}:[\da-f:]{1,38}\](?::\d{1,5})?/gi, '<address>'],
  [/(?<= )(?:[\da-f]{0,4}:){2,8}\d{1,5}\b|(?<=\b(?:ENOTFOUND|EAI_AGAIN) )[\w.-]+/gi, '<address>'],
  [/\b\d{4}-\d\d-\d\dT[\d:.]{5,15}(?:Z|[+-]\d\d:\d\d)?/g, '<time>'],
  [/\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b/gi, '<id>'],
]
const WORD = /[a-z\d]+/gi
/** A number after these words tells the cause. */
const BEFORE_CODE =
  /(?:^(?:\w*Error: )?|\b(?:status|code|http|smtp|ftp|sqlstate|errno|signal|responded|returned|answered)(?: with)?\W{1,3})$/i

/** Returns a reason without its stack frames, ids and addresses. It is equal for the failures of one cause. */
export function reasonGroupOf(reason: string): string {
  let text = withoutStack(reason)
  for (const [pattern, name] of VARYING) text = text.replace(pattern, name)
  return text.replace(WORD, (word, at: number) => {
    if (!/\d/.test(word)) return word
    // Names such as S3, utf8 and sha256 stay.
    if (!/^\d+(?:ms|s)?$/.test(word)) return word.length >= 8 ? '<id>' : word
    return word.length <= 5 && BEFORE_CODE.test(text.slice(0, at).slice(-40)) ? word : '<n>'
  })
}

export function withoutStack(reason: string): string {
  return reason.split('; at ', 1)[0]!
}
