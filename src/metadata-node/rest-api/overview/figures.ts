import { DmqError } from 'dmq-wire/base/errors'
import { onCluster, onGroup, onTopic } from 'dmq-wire/security/acl'
import { inSteps } from '../../../shared/io/in-steps.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import type { GroupFigures, TopicFigures } from '../../../shared/protocol/rest/figure-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { NO_TROUBLE, troublesOf } from '../../insight/explain/troubles.ts'
import type { Value } from '../../insight/figures/listing.ts'
import { sortedPage } from '../../insight/figures/listing.ts'
import type { GroupLag, Round } from '../../insight/figures/round.ts'
import { monitorEndpoint } from '../context.ts'
import { unknownTopic } from '../topics/texts.ts'

export const handleTopicFigures = monitorEndpoint(
  routes.topicFigures,
  async ({ monitor, metadata, security, clock }, { query, caller }) => {
    const round = await monitor.survey.fresh()
    const { image } = metadata
    const access = security.accessOf(caller)
    const { sort = 'name', name: only, internal = only !== undefined } = query
    const text = query.contains?.toLowerCase() ?? ''
    const keyOf = (name: string): Value | undefined => {
      if ((!internal && INTERNAL_TOPICS.has(name)) || !name.toLowerCase().includes(text)) return undefined
      if (!access.sees(onTopic('DESCRIBE', name))) return undefined
      if (sort === 'name') return name
      const [row] = rowOf(image, round, name)
      return (
        row &&
        (sort === 'trouble' ? 1e10 * row.leaderless + 1e5 * row.underMinIsr + row.underReplicated : row[sort])
      )
    }
    const names = only === undefined ? [...image.topicNames] : [only].filter(name => image.topic(name))
    const { total, page } = await inSteps(sortedPage(names, keyOf, query), clock)
    const topics = page.flatMap(name => rowOf(image, round, name))
    return { total, measuredAt: round.time, silent: [...round.silent], topics }
  },
)

/** Returns nothing for a topic that was deleted meanwhile. */
function rowOf(image: Image, round: Round, name: string): TopicFigures[] {
  const topic = image.topic(name)
  if (topic === undefined) return []
  const { bytes = null, records = null, rate = null, lastRecordAt = null } = round.topics.get(topic.id) ?? {}
  const troubles = troublesOf(image).byTopic.get(topic.id) ?? NO_TROUBLE
  const { rows, replicationFactor } = topic
  return [
    { name, partitions: rows.length, replicationFactor, ...troubles, bytes, records, rate, lastRecordAt },
  ]
}

export const handleGroupFigures = monitorEndpoint(
  routes.groupFigures,
  async ({ monitor, security, clock }, { query, caller }) => {
    const round = await monitor.survey.fresh()
    const { trends } = monitor.survey
    const access = security.accessOf(caller)
    const { sort = 'name', topic } = query
    const text = query.contains?.toLowerCase() ?? ''
    const isKnown = (name: string): boolean => access.sees(onTopic('DESCRIBE', name))
    const seesAll = access.sees(onCluster('DESCRIBE'))
    // The lag of a group tells of all its topics.
    const shown = ({ byTopic: _, uncommitted, ...group }: GroupLag): GroupFigures => {
      const topics = group.topics.filter(isKnown)
      if (topics.length === group.topics.length && access.sees(onGroup('DESCRIBE', group.name)))
        return { ...group, ...(uncommitted && { uncommitted }), lagRate: trends.lagRate(group.name) }
      return {
        ...group,
        topics,
        lag: null,
        lagMs: null,
        lagRate: null,
        retentionUsed: null,
        lostOffsets: null,
      }
    }
    const keyOf = (group: GroupLag): Value | undefined => {
      if (!group.name.toLowerCase().includes(text)) return undefined
      if (topic !== undefined && !(isKnown(topic) && group.topics.includes(topic))) return undefined
      return seesAll || access.sees(onGroup('DESCRIBE', group.name)) ? shown(group)[sort] : undefined
    }
    const { total, page } = await inSteps(sortedPage(round.groups, keyOf, query), clock)
    return { total, measuredAt: round.time, silent: [...round.silent], groups: page.map(shown) }
  },
)

export const handleShowTrends = monitorEndpoint(
  routes.showTrends,
  async ({ monitor: { survey }, metadata, security }, { query, caller }) => {
    const { range, ...of } = query
    const { topic, group, queue, broker } = of
    const trends = range === 'day' ? survey.trendsOfDay : survey.trends
    if (Object.keys(of).length > 1)
      throw new DmqError(
        'INVALID_REQUEST',
        `${Object.keys(of).join(' and ')} are given; a trend is of one of them`,
      )
    const round = await survey.fresh()
    const access = security.accessOf(caller)
    const seesTopicsOf = (
      all: readonly { name: string; topics: readonly string[] }[],
      name: string,
    ): boolean =>
      (all.find(one => one.name === name)?.topics ?? []).every(one => access.sees(onTopic('DESCRIBE', one)))
    if (group !== undefined) return seesTopicsOf(round.groups, group) ? trends.ofGroup(group) : { times: [] }
    if (queue !== undefined) return seesTopicsOf(round.queues, queue) ? trends.ofQueue(queue) : { times: [] }
    if (topic === undefined) return trends.ofNode(broker ?? 'cluster')
    const known = metadata.image.topic(topic)
    if (known === undefined) throw unknownTopic(topic)
    return trends.ofTopic(known.id)
  },
)
