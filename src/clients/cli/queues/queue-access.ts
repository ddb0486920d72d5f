import type { Command } from 'commander'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import { RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedName, withName } from '../arguments.ts'
import { withoutSchedule } from '../records/scheduled-lines.ts'
import { StorageNodes } from '../records/storage-nodes.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { queueNamed } from './queue-name.ts'

/** A node waits for coordinators and leaders before it gives up. */
export const ANSWER_MS = 40_000

/** Adds a command about one queue. A share group that Kafka's clients have made may have any name. */
export function queueCommand(
  group: Command,
  name: string,
  description: string,
  ...examples: string[]
): Command {
  const lines = examples.map(example => `\n  dmq ${group.name()} ${name} ${example}`).join('')
  return withName(clusterOptions(group.command(name)), '<queue>')
    .description(description)
    .addHelpText('after', `\nExample${examples.length > 1 ? 's' : ''}:${lines}`)
}

/** Returns the action of such a command. */
export function onQueue<Flags = object>(
  work: (session: Session, queue: string, flags: Flags, command: Command) => Promise<void>,
) {
  return function (this: Command): Promise<void> {
    const typed = typedName(this)
    return inSession(this, async session => {
      const client = session.client.with({ timeoutMs: Math.max(ANSWER_MS, session.timeoutMs) })
      return work(
        { ...session, client },
        await queueNamed(client, typed),
        this.optsWithGlobals() as Flags,
        this,
      )
    })
  }
}

export async function storageClient(session: Session, waitMs = 0): Promise<RestClient> {
  return session.client.at(await new StorageNodes(session).next(), ANSWER_MS + waitMs)
}

/**
 * Works with the topic of a queue. Its name is tried first: that is nearly always the topic's, and who may only send has no
 * right to ask the queue.
 */
export async function withTopic<T>(
  session: Session,
  queue: string,
  work: (topic: string) => Promise<T>,
): Promise<T> {
  try {
    return await work(queue)
  } catch (error) {
    // With `written`, a part of the input is gone already.
    const isUnknown =
      error instanceof RequestFailed && ['UNKNOWN_TOPIC', 'UNKNOWN_GROUP'].includes(error.code)
    if (!isUnknown || error.details?.written !== undefined) throw error
    const storage = await storageClient(session)
    const { topics } = await storage
      .call(routes.describeQueueAtStorage, { params: { groupId: queue } })
      .catch((other: RequestFailed) => Promise.reject(other.code === 'UNKNOWN_GROUP' ? other : error))
    if (topics.length !== 1 || topics[0] === queue) throw error
    return work(topics[0]!)
  }
}

/** Does the same with its schedule. */
export function inSchedule<T>(
  session: Session,
  queue: string,
  work: (schedule: string) => Promise<T>,
): Promise<T> {
  return withTopic(session, queue, topic =>
    work(scheduleNameOf(topic)).catch(error => Promise.reject(withoutSchedule(error, topic))),
  )
}
