// Shows what a change of configs would delete at once, before it is made.

import { FatalError, nullIfRefused } from 'dmq-wire/base/errors'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import {
  brokerNameOf,
  checkClusterConfig,
  topicConfigUnder,
} from '../../../shared/metadata/cluster-config.ts'
import { configTexts } from '../../../shared/metadata/config-texts.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import {
  RETENTION_CONFIGS,
  type Shortening,
  shorteningOf,
} from '../../../shared/metadata/retention-config.ts'
import { checkTopicConfig } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { retentionLosses } from '../../../shared/protocol/rest/texts/retention-losses.ts'
import { allTopics } from '../all-topics.ts'
import { UNCHANGED } from '../queues/queue-texts.ts'
import type { Session } from '../session.ts'
import { StorageNodes } from './storage-nodes.ts'

const AT_ONCE = 8
const SHOWN_MAX = 20

type Config = Readonly<Record<string, string>>
type Changes = Readonly<Record<string, string | null>>
/** Of one topic, of one broker, or with neither of all brokers. */
type Change = { readonly config: Changes; readonly topic?: string; readonly broker?: number | undefined }
type Shortened = Shortening & { readonly name: string; readonly partitions: number }

/** Throws {@link FatalError}, which names the records, if the change lets retention take some that are there now. */
export async function refuseShorterRetention(session: Session, change: Change): Promise<void> {
  const names = change.topic === undefined ? RETENTION_CONFIGS.map(brokerNameOf) : RETENTION_CONFIGS
  if (!names.some(name => name in change.config)) return
  const nodes = new StorageNodes(session)
  const losses: string[] = []
  await inParallel(await shortenedBy(session, change), AT_ONCE, async topic => {
    for (const loss of await lossesOf(session, nodes, topic)) losses.push(`  ${topic.name}: ${loss}`)
  })
  if (losses.length === 0) return
  const more = losses.length > SHOWN_MAX ? [`  and ${losses.length - SHOWN_MAX} more`] : []
  throw new FatalError(
    ['this change deletes records:', ...losses.sort().slice(0, SHOWN_MAX), ...more, UNCHANGED].join('\n'),
  )
}

async function shortenedBy({ client }: Session, { config, topic, broker }: Change): Promise<Shortened[]> {
  const { config: ofAll, own = [] } = await client.call(routes.listConfigs)
  const ofBroker = own.find(({ kind, name }) => kind === 'broker' && name === `${broker}`)?.config ?? {}
  const before = { ...ofAll, ...ofBroker }
  const after =
    topic !== undefined
      ? before
      : broker === undefined
        ? changed(ofAll, config, checkClusterConfig)
        : { ...ofAll, ...changed(ofBroker, config, checkClusterConfig) }
  const topics =
    topic === undefined
      ? await allTopics(client)
      : [await client.call(routes.describeTopic, { params: { name: topic } })]
  return topics
    .filter(({ topicName }) => !INTERNAL_TOPICS.has(topicName))
    .flatMap(({ topicName: name, numPartitions: partitions, config: its }) => {
      const next = topic === undefined ? its : changed(its, config, checkTopicConfig)
      const shortening = shorteningOf(
        topicConfigUnder(before, { config: its }),
        topicConfigUnder(after, { config: next }),
      )
      return shortening === null ? [] : [{ ...shortening, name, partitions }]
    })
}

/** Returns the configs as they would be stored. A value that the cluster will refuse changes nothing. */
function changed(config: Config, changes: Changes, check: (key: string, value: string) => object): Config {
  const next = new Map(Object.entries(config))
  for (const [key, value] of Object.entries(configTexts(changes))) {
    const checked = value === null ? {} : check(key, value)
    if (value === null) next.delete(key)
    else if ('value' in checked) next.set(key, `${checked.value}`)
  }
  return Object.fromEntries(next)
}

async function lossesOf({ client }: Session, nodes: StorageNodes, topic: Shortened): Promise<string[]> {
  const { partitions: logs } = await client.call(routes.topicLogs, { params: { name: topic.name } })
  const params = { topic: topic.name }
  return retentionLosses({
    ...topic,
    logs,
    now: Date.now(),
    planBefore: async query =>
      client
        .at(await nodes.next())
        .call(routes.deleteRecords, { params, query })
        .catch(nullIfRefused),
  })
}
