import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { sizeText } from '../../../shared/base/size-text.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { table } from '../table.ts'

const UNCLAIMED =
  'The metadata was recovered or cloned, so nothing is deleted in the bucket. Only if no other cluster needs these objects, and never in a drill, run: dmq tier claim --yes'

const KEEPS_NEWER =
  'Objects that the original has uploaded after the snapshot stay in the bucket. In a drill, leave them. If the original is gone and nobody needs them: dmq tier claim --delete-newer'

/** The brokers list all objects of the cluster. */
const PREVIEW_MS = 600_000

export function tier(program: Command): void {
  const group = program.command('tier').description('tiered storage: the old records of topics in a bucket')

  clusterOptions(group.command('list', { isDefault: true }))
    .description('show what the tiered topics have in the bucket')
    .addHelpText('after', '\nExample:\n  dmq tier list')
    .action((_: unknown, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const tiers = await client.call(routes.describeTiers, {})
        const rows = tiers.topics.map(({ topic, remoteBytes, remoteRecords }) => [
          topic,
          sizeText(remoteBytes),
          remoteRecords,
        ])
        const lines = [
          rows.length === 0
            ? 'no topic has remote.storage.enable=true'
            : table(['TOPIC', 'IN THE BUCKET', 'RECORDS'], rows),
          ...(tiers.deletedTopics === 0
            ? []
            : [`the objects of ${counted(tiers.deletedTopics, 'deleted topic')} are still to be deleted`]),
          ...(tiers.location ? [`the bucket is ${tiers.location}`] : []),
          ...(tiers.isClaimed ? [] : [UNCLAIMED]),
          ...(tiers.keepsNewer ? [KEEPS_NEWER] : []),
        ]
        print(tiers, () => lines.join('\n'))
      }),
    )

  clusterOptions(group.command('claim'))
    .description('let a recovered or cloned cluster delete expired objects again')
    .option(
      '--yes',
      'confirm that no other cluster needs the objects of this one; without it, only count what would go',
    )
    .option('--delete-newer', 'in a clone, also delete what its original has uploaded after the snapshot')
    .addHelpText('after', '\nExamples:\n  dmq tier claim\n  dmq tier claim --yes')
    .action(
      ({ yes = false, deleteNewer = false }: { yes?: boolean; deleteNewer?: boolean }, command: Command) => {
        const query = deleteNewer ? { deleteNewer } : {}
        return inSession(command, async session => {
          const { client, print } = session
          if (!yes) return preview(command, session, query)
          await client.call(routes.claimTiers, { query })
          const { keepsNewer } = await client.call(routes.describeTiers, {})
          const lines = [
            'this cluster deletes its expired objects again',
            ...(keepsNewer ? [KEEPS_NEWER] : []),
          ]
          print({ isClaimed: true, keepsNewer }, () => lines.join('\n'))
        })
      },
    )

  clusterOptions(group.command('move'))
    .description('use the bucket that the brokers have now, after you have copied the objects there')
    .option(
      '--without-objects',
      'use it although it lacks the objects: evicted records are LOST unless they come back',
    )
    .addHelpText('after', '\nExample:\n  dmq tier move')
    .action(({ withoutObjects = false }: { withoutObjects?: boolean }, command: Command) =>
      inSession(command, async ({ client, print }) => {
        const moved = await client.call(routes.moveTiers, { body: { withoutObjects } })
        print(moved, () => `this cluster keeps its objects in ${moved.location}`)
      }),
    )
}

/** Counts what a claim would delete, and fails: a script that has left out `--yes` has claimed nothing. */
async function preview(
  command: Command,
  { client, print }: Session,
  query: { deleteNewer?: true },
): Promise<void> {
  const deletions = await client.with({ timeoutMs: PREVIEW_MS }).call(routes.previewClaim, { query })
  const { objects, bytes, uncountedPartitions, faults } = deletions
  const what = query.deleteNewer
    ? 'those of expired and deleted records, and all that the original has uploaded after the snapshot'
    : 'those of expired and deleted records'
  print(deletions, () =>
    [
      `a claim would delete ${counted(objects, 'object')} (${sizeText(bytes)}) now: ${what}`,
      ...(uncountedPartitions === 0
        ? []
        : [
            `the objects of ${counted(uncountedPartitions, 'partition')} cannot be counted yet: see dmq explain`,
          ]),
      ...faults,
    ].join('\n'),
  )
  command.error(
    'error: if the original of this cluster still runs, it loses the objects that this one deletes. Confirm with --yes',
  )
}
