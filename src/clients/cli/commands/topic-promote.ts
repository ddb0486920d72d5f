import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { HttpClient } from '../../../shared/io/http-client.ts'
import { nodeClock } from '../../../shared/io/node-clock.ts'
import { ClusterTarget } from '../../copy/cluster-target.ts'
import { Patience } from '../../copy/patience.ts'
import { withQueueParts } from '../../copy/queue-parts.ts'
import { clusterOptions, inSession } from '../session.ts'

export function promote(group: Command): void {
  clusterOptions(group.command('promote [names...]'))
    .description(
      'stop copying into topics and open them for producers, when their source is lost. A queue is opened with its schedule and its dead-letter queue',
    )
    .option('--all', 'all topics that are being copied')
    .addHelpText('after', '\nExample:\n  dmq topic promote --all')
    .action((names: string[], { all = false }: { all?: boolean }, command: Command) => {
      if (all === names.length > 0) command.error('error: name topics, or give --all')
      return inSession(command, async ({ client, credentials, print, timeoutMs }) => {
        const target = new ClusterTarget(client.urls, new HttpClient(credentials.http), timeoutMs)
        const promoted = await promoteIn(target, all ? null : names, timeoutMs).finally(() => target.close())
        print(
          { promoted },
          () =>
            `${counted(promoted.length, 'topic')} opened${promoted.length === 0 ? '' : `: ${promoted.join(', ')}`}`,
        )
      })
    })
}

/** `names` null: all copies. Returns those that were opened. */
async function promoteIn(
  target: ClusterTarget,
  names: readonly string[] | null,
  timeoutMs: number,
): Promise<readonly string[]> {
  const retry = <T>(work: () => Promise<T>): Promise<T> =>
    new Patience({ clock: nodeClock, timeoutMs }).retry(work)
  const topics = await retry(() => target.topics())
  const isCopy = (name: string): boolean => topics.get(name)?.origin != null
  const other = names?.find(name => !withQueueParts(name, topics).some(isCopy))
  if (other !== undefined)
    throw new RequestFailed('NO_COPY', `there is no topic ${other} that is being copied; nothing was changed`)
  const meant = (names ?? [...topics.keys()]).flatMap(name => withQueueParts(name, topics))
  const promoted = [...new Set(meant)].filter(isCopy)
  for (const name of promoted) await retry(() => target.promote(name))
  await retry(() => target.assertPromoted())
  return promoted
}
