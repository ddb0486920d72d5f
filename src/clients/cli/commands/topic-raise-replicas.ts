import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

export function raiseReplicas(group: Command): void {
  clusterOptions(group.command('raise-replicas'))
    .description(
      "give every topic that has fewer replicas than the cluster's default that many, those of queues too",
    )
    .option('--dry-run', 'only list these topics')
    .addHelpText('after', '\nExample:\n  dmq topic raise-replicas --dry-run')
    .action(({ dryRun = false }: { dryRun?: boolean }, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const { replicationFactor, topics } = await client.call(routes.listThinTopics)
        const results: ((typeof topics)[number] & { readonly error: string | null })[] = []
        for (const topic of topics) {
          const request = { params: { name: topic.topicName }, body: { replicationFactor } }
          const error = dryRun
            ? null
            : await client.call(routes.updateTopic, request).then(() => null, refusalIn)
          results.push({ ...topic, error })
        }
        print({ replicationFactor, dryRun, topics: results }, () => {
          if (results.length === 0) return `no topic has fewer than ${counted(replicationFactor, 'replica')}`
          const done = `${dryRun ? 'would get' : 'gets'} ${replicationFactor}`
          const rows = results.map(one => [one.topicName, one.replicationFactor, one.error ?? done])
          const next =
            dryRun || results.every(({ error }) => error !== null)
              ? ''
              : '\n\nA new replica counts once it has caught up: dmq reassign list shows the progress.'
          return `${table(['TOPIC', 'REPLICAS', 'RESULT'], rows)}${next}`
        })
        const failed = results.filter(({ error }) => error !== null).length
        if (failed > 0)
          throw new RequestFailed(
            'INCOMPLETE',
            `${counted(failed, 'topic')} not raised. Run this again when all brokers are online, and none of these topics is being moved`,
          )
      }),
    )
}

/** One topic that is being moved, or was deleted, must not keep the others thin. */
function refusalIn(error: unknown): string {
  if (error instanceof RequestFailed && error.answer !== null) return error.message
  throw error
}
