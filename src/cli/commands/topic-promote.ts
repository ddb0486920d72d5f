import type { Command } from 'commander'
import { counted } from '../../base/counted.ts'
import { COPY_OF } from '../../protocol/rest/copy-schemas.ts'
import type { TopicView } from '../../protocol/rest/schemas.ts'
import { RequestFailed } from '../rest-client.ts'
import { clusterOptions, inSession } from '../session.ts'

const TOPICS = '/api/v1/metadata/topics'

export function promote(group: Command): void {
  clusterOptions(group.command('promote [names...]'))
    .description(
      'end the copying of topics as they are, and open them for producers: for when their source is lost',
    )
    .option('--all', 'all topics that are being copied')
    .addHelpText('after', '\nExample:\n  dmq topic promote --all')
    .action((names: string[], { all = false }: { all?: boolean }, command: Command) => {
      if (all === names.length > 0) command.error('error: name topics, or give --all')
      return inSession(command, async ({ client, print }) => {
        const { topics } = await client.send<{ topics: readonly TopicView[] }>({
          method: 'GET',
          path: `${TOPICS}?consistency=linearizable`,
        })
        const copies = topics.filter(({ config }) => config[COPY_OF]).map(({ topicName }) => topicName)
        const other = names.find(name => !copies.includes(name))
        if (other !== undefined)
          throw new RequestFailed(
            'NO_COPY',
            `there is no topic ${other} that is being copied; nothing was changed`,
          )
        const promoted = all ? copies : names
        for (const name of promoted)
          await client.send({
            method: 'PATCH',
            path: `${TOPICS}/${name}`,
            body: { config: { [COPY_OF]: null } },
          })
        print(
          { promoted },
          () =>
            `${counted(promoted.length, 'topic')} opened${promoted.length === 0 ? '' : `: ${promoted.join(', ')}`}`,
        )
      })
    })
}
