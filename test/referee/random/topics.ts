import * as fc from 'fast-check'
import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import {
  createPartitions,
  createTopics,
  deleteTopics,
  describeConfigs,
  incrementalAlterConfigs,
  metadata,
  OPERATION,
  RESOURCE,
} from '../../harness/kafka/apis.ts'
import { TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { kindOf, move, often } from './sequence.ts'

/** Good and bad values. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  'cleanup.policy': ['delete', 'compact', 'compact,delete', 'keep'],
  'retention.ms': ['-1', '60000', '-2', 'long'],
  'max.message.bytes': ['0', '4096', '-1'],
  'compression.type': ['producer', 'gzip', 'zip'],
  'message.timestamp.type': ['CreateTime', 'LogAppendTime', 'now'],
  'no.such.config': ['1'],
}

const topic = fc.constantFrom('a', 'b')
const config = fc.constantFrom(
  ...Object.entries(VALUES).flatMap(([name, all]) => all.map(value => ({ name, value }))),
)
const validateOnly = fc.constantFrom(false, false, false, true)
const count = fc.constantFrom(1, 2, 3, 0)

/** A known difference: the order in which a list is described. */
function withSortedLists({ results: [result] }: ResponseOf<typeof describeConfigs>) {
  const configs = result!.configs.map(one => ({ ...one, value: one.value?.split(',').sort().join() }))
  return { ...result, configs }
}

export const TOPIC_SEQUENCES = kindOf(
  'topics and configs',
  fc.oneof(
    often(move('create', { topic, count, configs: fc.array(config, { maxLength: 1 }), validateOnly })),
    move('delete', { topic }),
    move('grow', { topic, count, validateOnly }),
    often(
      move('alter', { topic, config, operation: fc.constantFrom(...Object.values(OPERATION)), validateOnly }),
    ),
  ),
  async (stage, moves) => {
    const timeoutMs = TIMEOUT_MS
    for (const one of moves) {
      const name = stage.name(one.topic)
      const resource = { resourceType: RESOURCE.topic, resourceName: name }
      if (one.do === 'create') {
        const topics = [{ name, numPartitions: one.count, replicationFactor: 1, configs: one.configs }]
        await stage.ask('asked', createTopics, 4, { topics, timeoutMs, validateOnly: one.validateOnly })
      } else if (one.do === 'grow') {
        const topics = [{ name, count: one.count, assignments: null }]
        await stage.ask('asked', createPartitions, 3, { topics, timeoutMs, validateOnly: one.validateOnly })
      } else if (one.do === 'alter') {
        const resources = [{ ...resource, configs: [{ ...one.config, configOperation: one.operation }] }]
        await stage.ask('asked', incrementalAlterConfigs, 1, { resources, validateOnly: one.validateOnly })
      } else await stage.ask('asked', deleteTopics, 5, { topicNames: [name], timeoutMs })

      await stage.ask('afterwards', metadata, 9, { topics: [{ name }], allowAutoTopicCreation: false })
      await stage.ask(
        'afterwards',
        describeConfigs,
        4,
        {
          resources: [{ ...resource, configurationKeys: Object.keys(VALUES) }],
        },
        withSortedLists,
      )
    }
  },
)
