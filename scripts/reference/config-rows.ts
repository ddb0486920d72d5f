import { brokerNameOf, CLUSTER_CONFIG } from '../../src/shared/metadata/cluster-config.ts'
import { purposeOf } from '../../src/shared/metadata/config-purposes.ts'
import { expectedBy } from '../../src/shared/metadata/config-rule.ts'
import { SHARE_CONFIG } from '../../src/shared/metadata/share-config.ts'
import { TOPIC_CONFIG } from '../../src/shared/metadata/topic-config.ts'

const shown = (value: string): string => (value === `${2n ** 63n - 1n}` ? '2^63 - 1' : value)

/** Returns the rows of the tables in docs/reference/configs.md. */
export function configRows(): Record<'ofTopics' | 'withoutEffect' | 'ofBrokers' | 'ofShareGroups', string> {
  const topics = Object.keys(TOPIC_CONFIG).sort()
  const hasEffect = (name: string): boolean => !purposeOf(name).startsWith('No effect')
  const forAll = (name: string): string =>
    brokerNameOf(name) in CLUSTER_CONFIG ? `\`${brokerNameOf(name)}\`` : ''
  const others = Object.keys(CLUSTER_CONFIG).filter(name => !topics.map(brokerNameOf).includes(name))
  const table = (rows: string[][]): string =>
    rows.map(([name, ...cells]) => `| \`${name}\` | ${cells.join(' | ')} |\n`).join('')

  return {
    ofTopics: table(
      topics
        .filter(hasEffect)
        .map(name => [name, shown(TOPIC_CONFIG[name]!.default), forAll(name), purposeOf(name)]),
    ),
    withoutEffect: table(
      topics.filter(name => !hasEffect(name)).map(name => [name, purposeOf(name).replace('No effect: ', '')]),
    ),
    ofBrokers: table(others.map(name => [name, CLUSTER_CONFIG[name]!.default, purposeOf(name)])),
    ofShareGroups: table(
      Object.entries(SHARE_CONFIG).map(([name, rule]) => [
        name,
        rule.default,
        expectedBy(rule),
        purposeOf(name),
      ]),
    ),
  }
}
