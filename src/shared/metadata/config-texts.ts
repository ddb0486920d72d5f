import { DmqError } from 'dmq-wire/base/errors'
import { measureOf, parseAmount, unitsText } from 'dmq-wire/base/units'
import { CLUSTER_CONFIG } from './cluster-config.ts'
import { INT64_MAX } from './config-rule.ts'
import { GROUP_CONFIG } from './own-config.ts'
import { TOPIC_CONFIG } from './topic-config.ts'

type Given = Readonly<Record<string, string | number | boolean | null>>

const RULES = new Map(Object.entries({ ...CLUSTER_CONFIG, ...GROUP_CONFIG, ...TOPIC_CONFIG }))

/** Values of configs are text, as in Kafka; numbers and booleans are taken too. Null returns a config to its default. */
export function configTexts(config: Given): Record<string, string | null> {
  const texts = Object.entries(config).map(([name, value]) => [
    name,
    value === null ? null : (kafkaForm(name, textOf(value)) ?? refuseUnit(name, `${value}`)),
  ])
  return Object.fromEntries(texts) as Record<string, string | null>
}

/** JSON reads the largest long as 2^63, which is one too many. People mean "for ever" by it. */
function textOf(value: string | number | boolean): string {
  return value === 2 ** 63 ? `${INT64_MAX}` : String(value)
}

/** Turns what people type into what Kafka takes: `7d` into milliseconds, `[Compact, delete]` into `compact,delete`. Other text stays. Null: its unit is wrong. */
export function kafkaForm(name: string, text: string): string | null {
  const rule = RULES.get(name)
  if (rule?.type === 'choice') {
    const parts = text
      .trim()
      .replace(/^\[(.*)\]$/, '$1')
      .split(',')
    const chosen = parts.map(part =>
      rule.choices.find(one => one.toLowerCase() === part.trim().toLowerCase()),
    )
    return chosen.includes(undefined) ? text : chosen.join()
  }

  const measure = measureOf(name)
  if (rule?.type !== 'integer' || measure === null || !/^\s*\d.*[a-z_]/i.test(text)) return text
  const amount = parseAmount(text, measure)
  return amount === null ? null : `${amount}`
}

function refuseUnit(name: string, text: string): never {
  throw new DmqError(
    'INVALID_CONFIG',
    `${name} is ${JSON.stringify(text)}; expected an integer: ${unitsText(measureOf(name)!)}`,
  )
}
