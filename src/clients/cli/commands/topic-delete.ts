import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { FatalError, nullIfRefused } from 'dmq-wire/base/errors'
import { queueTopicOf } from '../../../shared/metadata/schedule-topic.ts'
import { RETENTION_WAITS_FOR, TAKES_DEAD_LETTERS } from '../../../shared/metadata/topic-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { UNCHANGED } from '../queues/queue-texts.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'

type Flags = { readonly force?: boolean; readonly yes?: boolean }

export function deleteTopic(group: Command): void {
  clusterOptions(group.command('delete <name>'))
    .description('delete a topic')
    .option(
      '--yes',
      'also delete a part of a queue: its jobs, their unwritten events, or its dead letters are LOST',
    )
    .option('--force', 'also delete an internal topic: its offsets, transactions or schemas are LOST')
    .addHelpText('after', '\nExample:\n  dmq topic delete orders')
    .action((name: string, { force, yes }: Flags, command: Command) =>
      inSession(command, async session => {
        const part = await queuePartOf(session, name)
        if (part !== null && !yes && !force) throw await refusal(session, name, part)
        const query = { force: force || (part !== null && yes) }
        await session.client.call(routes.deleteTopic, { params: { name }, query })
        session.print({ deleted: name }, () => `topic ${name} deleted`)
      }),
    )
}

/** Resolves with what the topic holds for a queue; null: nothing that this user can see. */
async function queuePartOf({ client }: Session, name: string): Promise<string | null> {
  const { config = {} } =
    (await client.call(routes.describeTopic, { params: { name } }).catch(nullIfRefused)) ?? {}
  const target = queueTopicOf({ name, config })
  if (target !== null)
    return `the jobs, results, repeating jobs and unwritten events of the queue on ${target}`
  if (config[TAKES_DEAD_LETTERS] === 'true') return 'the dead letters of a queue'
  if (config[RETENTION_WAITS_FOR]) return `jobs of the queue ${config[RETENTION_WAITS_FOR]}`
  const { queues = [] } = (await client.call(routes.listQueues).catch(nullIfRefused)) ?? {}
  const readers = queues.filter(({ topics, unread }) => unread !== undefined && topics.includes(name))
  return readers.length === 0
    ? null
    : `the events of the queue ${readers.map(one => one.name).join(' and of ')}`
}

async function refusal({ client }: Session, name: string, part: string): Promise<FatalError> {
  const { partitions } = await client.call(routes.topicLogs, { params: { name } })
  const records = partitions.reduce((sum, log) => sum + (log.records ?? log.endOffset - log.startOffset), 0)
  return new FatalError(
    `${name} stores ${part}, in ${counted(records, 'record')}. dmq queue purge removes jobs, and dmq queue delete a whole queue. Here ${UNCHANGED}`,
  )
}
