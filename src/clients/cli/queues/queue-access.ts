import type { Command } from 'commander'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { unknownQueue } from '../../../shared/metadata/old-queues.ts'
import type { RestClient } from '../../../shared/protocol/rest/client/client.ts'
import { typedName, withName } from '../arguments.ts'
import { StorageNodes } from '../records/storage-nodes.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { queueNamed } from './queue-name.ts'

/** A node waits for coordinators and leaders before it gives up. */
export const ANSWER_MS = 40_000

/** Adds a command about one queue. */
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

/** Works with the topic that holds the log of a queue. */
export function inSchedule<T>(queue: string, work: (schedule: string) => Promise<T>): Promise<T> {
  return work(queueLogNameOf(queue)).catch(error => {
    if (!(error instanceof RequestFailed && error.code === 'UNKNOWN_TOPIC')) throw error
    const { code, message } = unknownQueue(queue)
    throw new RequestFailed(code, message)
  })
}
