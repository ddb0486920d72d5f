import { requestOf } from 'dmq-wire/rest/request'
import { onTopic } from 'dmq-wire/security/acl'
import { createPartitions } from '../../../shared/protocol/kafka/apis/create-partitions.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler } from '../handler.ts'
import { change, isRepeated, REPEATED, refusal, replicasFault } from './controller-change.ts'

export const handleCreatePartitions = handler(
  createPartitions,
  { each: 'topics', need: ({ name }) => onTopic('ALTER', name), answeredIn: 'results', refusedFirst: true },
  async (context, { topics, validateOnly, timeoutMs }) => {
    const isTwice = isRepeated(topics, ({ name }) => name)

    const results = topics.map(async topic => {
      const { name, count: numPartitions, assignments } = topic
      if (isTwice(topic)) return { name, ...REPEATED }
      // The controller would find fault with the number first.
      if (numPartitions < 1 && context.broker.clusterView.image.topic(name) === undefined)
        return { name, ...refusal('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`) }
      const fault = assignments && replicasFault(assignments.map(({ brokerIds }) => brokerIds))
      if (fault !== null) return { name, ...fault }
      const where = assignments === null ? {} : { assignments: assignments.map(({ brokerIds }) => brokerIds) }
      const request = requestOf(routes.createPartitions, {
        params: { name },
        body: { numPartitions, ...where, validateOnly },
      })
      return { name, ...(await change(context, request, timeoutMs)) }
    })

    return { throttleTimeMs: 0, results: await Promise.all(results) }
  },
)
