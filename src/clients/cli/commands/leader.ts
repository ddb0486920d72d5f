import type { Command } from 'commander'
import type { BodyOf } from 'dmq-wire/rest/route'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { ElectionsAnswer } from '../../../shared/protocol/rest/move-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { partitionNames } from '../partition-name.ts'
import { inOurWords } from '../remedies.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

type Result = ElectionsAnswer['results'][number]

export function leader(program: Command): void {
  const group = program.command('leader').description('elect leaders of partitions')

  clusterOptions(group.command('elect'))
    .argument('[partitions...]', 'as orders-3', partitionNames)
    .description('elect the preferred leaders, of all partitions or of those named (orders-3)')
    .option(
      '--unclean',
      'unclean election: any live replica may lead a partition without a leader: records may be LOST',
    )
    .option('--all', 'with --unclean: every partition without a leader')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq leader elect\n  dmq leader elect orders-3 orders-4\n  dmq leader elect orders-3 --unclean',
    )
    .action(
      async (
        names: TopicPartition[],
        { unclean, all }: { unclean?: boolean; all?: boolean },
        command: Command,
      ) => {
        if (unclean === true && names.length === 0 && all !== true)
          command.error('error: --unclean may lose records: name the partitions, or add --all')
        if (all === true && names.length > 0) command.error('error: give either partitions or --all')

        const body: BodyOf<typeof routes.electLeaders> = {
          type: unclean === true ? 'UNCLEAN' : 'PREFERRED',
          ...(names.length === 0 ? {} : { partitions: names }),
        }

        await inSession(command, async ({ client, print }) => {
          const elect = () => client.call(routes.electLeaders, { body })
          const answer = unclean === true && all === true ? await inRounds(elect) : await elect()
          print(answer, () => resultsText(answer.results))

          // Fails if no leader could be elected for a partition that was named. A command for all partitions may leave some as they are.
          if (
            names.length > 0 &&
            answer.results.some(({ error }) => error !== undefined && error.code !== 'ELECTION_NOT_NEEDED')
          )
            process.exitCode = 1
        })
      },
    )
}

/** One request elects the leaders of 10,000 partitions at most. Repeats it for as long as it finds some. */
async function inRounds(
  elect: () => Promise<{ readonly results: readonly Result[] }>,
): Promise<{ results: Result[] }> {
  const latest = new Map<string, Result>()
  for (let hasElected = true; hasElected;) {
    const { results } = await elect()
    const nameOf = ({ topic, partition }: Result): string => `${topic}-${partition}`
    hasElected = results.some(one => one.error === undefined && !latest.has(nameOf(one)))
    for (const one of results) latest.set(nameOf(one), one)
  }
  return { results: [...latest.values()] }
}

function resultsText(results: readonly Result[]): string {
  if (results.length === 0) return 'every partition is led as it should be'
  const rows = results.map(({ topic, partition, leader = null, error }) => [
    `${topic}-${partition}`,
    leader,
    error === undefined ? 'leads' : inOurWords(error).message,
  ])
  return table(['PARTITION', 'LEADER', 'RESULT'], rows)
}
