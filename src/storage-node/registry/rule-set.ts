// Clients run the rules of a schema. They would fail on a malformed one at each record, or pass it over.

import { isObject, type JsonObject } from '../../shared/schemas/exact-json.ts'
import { quoted } from '../../shared/schemas/schema.ts'

const OF_RECORDS = ['WRITE', 'READ', 'WRITEREAD']
const MODES_OF_LISTS: Readonly<Record<string, readonly string[]>> = {
  migrationRules: ['UPGRADE', 'DOWNGRADE', 'UPDOWN'],
  domainRules: OF_RECORDS,
  encodingRules: OF_RECORDS,
}
const USUAL_MODE = 'WRITEREAD'
/** These modes take an action for each direction, with a comma between them. */
const TWO_WAY = ['WRITEREAD', 'UPDOWN']
const NAME = /^[\p{L}_][\p{L}\p{Nd}_-]{0,63}$/u

/** Returns what is wrong with the first malformed rule. Null: there is none. */
export function ruleSetFault(ruleSet: unknown): string | null {
  if (!isObject(ruleSet)) return null
  const names = new Set<unknown>()
  for (const [list, modes] of Object.entries(MODES_OF_LISTS)) {
    const rules: unknown = ruleSet[list] ?? []
    if (!Array.isArray(rules) || !rules.every(isObject)) return `ruleSet.${list} is not a list of objects`
    for (const [i, rule] of rules.entries()) {
      const fault = names.has(rule.name)
        ? `another rule has the name ${quoted(rule.name)}`
        : ruleFault(rule, modes)
      if (fault !== null) return `ruleSet.${list}[${i}]: ${fault}`
      names.add(rule.name)
    }
  }
  return null
}

function ruleFault(rule: JsonObject, modes: readonly string[]): string | null {
  const { name, type, onSuccess, onFailure } = rule
  if (typeof name !== 'string' || !NAME.test(name))
    return `the name is ${quoted(name)}; expected one such as check-age, of up to 64 letters, digits, _ and -, with no digit or - first`
  if (typeof type !== 'string') return `the type is ${quoted(type)}; expected one such as CEL or JSONATA`
  const mode = modes.find(known => known === (rule.mode ?? USUAL_MODE))
  if (mode === undefined) return `the mode is ${quoted(rule.mode)}; expected one of ${modes.join(', ')}`
  const pair = [onSuccess, onFailure].find(action => typeof action === 'string' && action.includes(','))
  return pair === undefined || TWO_WAY.includes(mode)
    ? null
    : `the actions are ${quoted(pair)}; the mode ${mode} takes one`
}
