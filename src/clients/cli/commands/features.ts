import { setTimeout } from 'node:timers/promises'
import { type Command, InvalidArgumentError } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { Static } from 'typebox'
import { SERVED_FROM } from '../../../shared/metadata/features.ts'
import type { FeaturesSchema, OldQueue } from '../../../shared/protocol/rest/feature-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import type { Session } from '../session.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

type Features = Static<typeof FeaturesSchema>

export function features(program: Command): void {
  const group = program.command('features').description('show and upgrade feature levels (metadata.version)')

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('show which levels are supported, and which are in force')
    .addHelpText('after', '\nExample:\n  dmq features list')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const answer = await client.call(routes.describeFeatures)
        print(answer.features, () => featuresText(answer))
      })
    })

  clusterOptions(group.command('upgrade'))
    .argument('[feature]', 'which', featureName, 'metadata.version')
    .option('--to <level>', 'the new level, if not the highest that the controller supports', wholeNumber)
    .option('--dry-run', 'ask every node whether it supports it, change nothing')
    .option('--yes', 'also if that changes where the jobs of queues are stored')
    .option(
      '--share-group <name...>',
      "queues of an older release that are to stay share groups, for Kafka's share consumers",
    )
    .description('raise a level, when every node runs the new release; it never goes down again')
    .addHelpText('after', '\nExamples:\n  dmq features upgrade --dry-run\n  dmq features upgrade')
    .action((feature: string, options: UpgradeOptions, command: Command) =>
      inSession(command, session => upgrade(session, feature, options)),
    )
}

type UpgradeOptions = {
  readonly to?: number
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly shareGroup?: string[]
}

const MIGRATION = { lookMs: 200, patienceMs: 60_000 }

async function upgrade(
  { client, print, note }: Session,
  feature: string,
  { to, dryRun, yes, shareGroup }: UpgradeOptions,
): Promise<void> {
  const before = await client.call(routes.describeFeatures)
  const known = before.features.find(each => each.feature === feature)
  const level = to ?? known?.supported.max ?? 1
  const asked = { features: { [feature]: level }, ...(shareGroup && { shareGroups: shareGroup }) }
  const preview = await client.call(routes.updateFeatures, { body: { ...asked, validateOnly: true } })
  if (preview.oldQueues !== undefined) note('QUEUES_MIGRATE', ...oldQueuesText(preview.oldQueues).split('\n'))
  if (dryRun === true) {
    const nodes = (known?.finalized ?? 0) < SERVED_FROM ? 'every node that responds' : 'every node'
    return print(preview.features, () => `${nodes} supports ${feature} ${level}: nothing was changed`)
  }

  let answer: Features = await client.call(routes.updateFeatures, {
    body: { ...asked, ...(yes && preview.oldQueues && { migratesQueues: true }) },
  })
  for (let movedAt = Date.now(); answer.migrating !== undefined;) {
    const { length } = answer.migrating
    if (Date.now() - movedAt > MIGRATION.patienceMs)
      throw new RequestFailed(
        'COMMIT_TIMEOUT',
        `the level is raised, but these are no queues yet: ${answer.migrating.map(printable).join(', ')}. The controller goes on by itself when their topics are promoted and have leaders. If they do, this says what is in the way: ${commandLine('queue create', [answer.migrating[0]!])}`,
      )
    await setTimeout(MIGRATION.lookMs)
    answer = await client.call(routes.describeFeatures, { query: { minVersion: answer.version } })
    if (answer.migrating?.length !== length) movedAt = Date.now()
  }
  print(answer.features, () => featuresText(answer))
}

function oldQueuesText(all: readonly OldQueue[]): string {
  const { changed = [], kept = [] } = Object.groupBy(all, one =>
    one.staysShareGroup === null ? 'changed' : 'kept',
  )
  const grants = changed.flatMap(({ missingGrants }) => missingGrants)
  const rows = changed.map(({ name, topic, readers }) => [name, topic, readers.join(', ') || null])
  return [
    changed.length > 0 &&
      `From this level on, what is sent to these queues no longer enters their topics. Programs whose jobs other consumers read must use publish, and the other groups also miss the tracked jobs that are still delayed or wait with a priority. A send with the id of a job that is due or runs becomes a duplicate. To keep one for Kafka's share consumers, give --share-group NAME.\n\n${table(['QUEUE', 'TOPIC', 'OTHER GROUPS ON IT'], rows)}`,
    ...kept.map(
      ({ name, staysShareGroup }) =>
        `${printable(name)} stays a share group: ${staysShareGroup}. To make it a queue later: ${commandLine('queue create', [name])} --yes`,
    ),
    grants.length > 0 &&
      `No permission is added. Those of these users who send or manage jobs need:\n\n${grants.map(one => `  ${one}`).join('\n')}`,
  ]
    .filter(Boolean)
    .join('\n\n')
}

function featureName(text: string): string {
  const [name, level] = text.split('=')
  if (level === undefined) return text
  throw new InvalidArgumentError(
    `the level is an option: ${commandLine('features upgrade', [name!], { '--to': level })}`,
  )
}

function featuresText({ features }: Features): string {
  const rows = features.map(({ feature, supported, finalized }) => [
    feature,
    `${supported.min} to ${supported.max}`,
    finalized,
  ])
  return table(['FEATURE', 'SUPPORTED', 'IN FORCE'], rows)
}
