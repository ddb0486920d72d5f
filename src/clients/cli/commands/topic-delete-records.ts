import type { Command } from 'commander'
import { parseAmount } from 'dmq-wire/base/units'
import type { DeletedRecords } from 'dmq-wire/rest/record-schemas'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { StorageNodes } from '../records/storage-nodes.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

type Flags = { readonly before: string; readonly partition?: number; readonly dryRun?: boolean }

export function deleteRecords(group: Command): void {
  clusterOptions(group.command('delete-records <name>'))
    .description('delete the records before an offset or a time; the topic stays')
    .requiredOption(
      '--before <where>',
      'an offset, a time as 2026-12-24T18:00:00Z, an age as 7d, or latest for all',
    )
    .option('-p, --partition <n>', 'only in this partition', wholeNumber)
    .option('--dry-run', 'say what would be deleted')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq topic delete-records clicks --before 7d --dry-run\n  dmq topic delete-records orders -p 3 --before 15000',
    )
    .action((name: string, { before, partition, dryRun = false }: Flags, command: Command) =>
      inSession(command, async session => {
        const query = { before: withoutAge(before), validateOnly: dryRun, partition }
        const client = session.client.at(await new StorageNodes(session).next())
        const answer = await client.call(routes.deleteRecords, { params: { topic: name }, query })
        session.print(answer, () => deletedText(name, answer, dryRun))
      }),
    )
}

/** Turns an age into a time. A number without a unit is an offset. */
function withoutAge(before: string): string {
  const ms = /[a-z]$/i.test(before) ? parseAmount(before, 'ms') : null
  return ms === null ? before : new Date(Math.max(0, Date.now() - Number(ms))).toISOString()
}

function deletedText(name: string, { partitions }: DeletedRecords, isPlan: boolean): string {
  const rows = partitions
    .filter(({ from, to }) => from < to)
    .map(({ partition, from, to }) => [partition, `${from} to ${to - 1}`, to])
  if (rows.length === 0) return `${name} has no such records`
  return table(
    ['PARTITION', ...(isPlan ? ['WOULD DELETE', 'WOULD BEGIN AT'] : ['DELETED', 'BEGINS AT'])],
    rows,
  )
}
