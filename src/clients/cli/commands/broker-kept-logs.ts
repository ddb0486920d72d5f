import type { Command } from 'commander'
import { httpUrl } from 'dmq-wire/base/node-address'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { KeptLogList } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

/** A storage node answers when it has deleted all files. */
const ANSWER_MS = 600_000

export function brokerKeptLogs(group: Command): void {
  clusterOptions(group.command('kept-logs'))
    .argument('<id>', 'broker id', wholeNumber)
    .description(
      'show the logs that a broker keeps because a restore or a recovery of the metadata has lost them',
    )
    .option('--delete', 'delete these logs: their records are LOST')
    .addHelpText('after', '\nExamples:\n  dmq broker kept-logs 101\n  dmq broker kept-logs 101 --delete')
    .action((id: number, { delete: deletes = false }: { delete?: boolean }, command: Command) =>
      inSession(command, async session => {
        const { host, port } = await session.client.call(routes.describeBroker, { params: { brokerId: id } })

        const client = session.client.at(httpUrl(host, port), ANSWER_MS)
        const { logs } = await client.call(deletes ? routes.deleteKeptLogs : routes.listKeptLogs)

        session.print({ logs, deleted: deletes }, () => keptText(id, logs, deletes))
      }),
    )
}

function keptText(brokerId: number, logs: KeptLogList['logs'], areDeleted: boolean): string {
  if (logs.length === 0) return `broker ${brokerId} keeps no log that the metadata has lost`

  const rows = logs.map(({ topic, topicId, partition, startOffset, endOffset, bytes }) => [
    `${topic ?? topicId}-${partition}`,
    endOffset - startOffset,
    sizeText(bytes),
  ])
  const advice = areDeleted
    ? 'These logs are deleted.'
    : `To read one, stop the broker: dmq log dump <data-dir> --partition ${rows[0]![0]} --records\n` +
      `To delete all of them: dmq broker kept-logs ${brokerId} --delete`
  return `${table(['PARTITION', 'RECORDS', 'SIZE'], rows)}\n\n${advice}`
}
