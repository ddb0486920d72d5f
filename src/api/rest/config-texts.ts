import { INT64_MAX } from '../../metadata/config-rule.ts'

type Given = Readonly<Record<string, string | number | boolean | null>>

/** Values of configs are text, as in Kafka; numbers and booleans are taken too. Null returns a config to its default. */
export function configTexts(config: Given): Record<string, string | null> {
  const texts = Object.entries(config).map(([name, value]) => [name, value === null ? null : textOf(value)])
  return Object.fromEntries(texts) as Record<string, string | null>
}

/** JSON reads the largest long as 2^63, which is one too many. People mean "for ever" by it. */
function textOf(value: string | number | boolean): string {
  return value === 2 ** 63 ? `${INT64_MAX}` : String(value)
}
