import type { Command } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { httpUrl } from 'dmq-wire/base/node-address'
import type { BrokerView } from 'dmq-wire/rest/broker-schemas'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { LostRanges } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { partitionName } from '../partition-name.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { table } from '../table.ts'

/** A storage node reads whole segments before it answers, and may write them again. */
const ANSWER_MS = 600_000

type Loss = LostRanges['lost'][number] & { readonly brokerId: number }
type Damage = { readonly lost: Loss[]; isTiered: boolean; whyNotLeading: string | null }

export function damage(group: Command): void {
  clusterOptions(group.command('damage'))
    .argument('<partition>', 'as orders-3', partitionName)
    .description('show damaged records that no replica can repair')
    .option('--give-up', 'let consumers and new replicas skip them: these records are LOST')
    .addHelpText('after', '\nExamples:\n  dmq topic damage orders-3\n  dmq topic damage orders-3 --give-up')
    .action((name: TopicPartition, { giveUp = false }: { giveUp?: boolean }, command: Command) =>
      inSession(command, async session => {
        const brokers = await runningReplicas(session, name)
        // Nothing is given up unless every replica can tell what it has lost.
        const found = await askEach(session, brokers, routes.showDamage, name)
        const now = giveUp ? await askEach(session, brokers, routes.giveUpDamage, name) : found
        const { lost, whyNotLeading } = now
        session.print({ lost, givenUp: giveUp, ...(whyNotLeading !== null && { whyNotLeading }) }, () =>
          [lossText(name, now, giveUp), ...waitText(name, found, now)].join('\n'),
        )
      }),
    )
}

async function runningReplicas(
  { client }: Session,
  { topic, partition }: TopicPartition,
): Promise<BrokerView[]> {
  const { replicas } = await client.call(routes.describePartition, { params: { name: topic, id: partition } })
  const { brokers } = await client.call(routes.listBrokers)
  return brokers.filter(({ brokerId, status }) => replicas.includes(brokerId) && status !== 'OFFLINE')
}

async function askEach(
  { client }: Session,
  brokers: readonly BrokerView[],
  route: typeof routes.showDamage | typeof routes.giveUpDamage,
  { topic, partition }: TopicPartition,
): Promise<Damage> {
  const damage: Damage = { lost: [], isTiered: false, whyNotLeading: null }
  for (const { brokerId, host, port } of brokers) {
    const { lost, tier } = await client
      .at(httpUrl(host, port), ANSWER_MS)
      .call(route, { params: { name: topic, id: partition } })
    damage.lost.push(...lost.map(range => ({ brokerId, ...range })))
    damage.isTiered ||= tier !== undefined
    damage.whyNotLeading ??= tier?.whyNotLeading ?? null
  }
  return damage
}

function lossText(
  { topic, partition }: TopicPartition,
  { lost, isTiered }: Damage,
  isGivenUp: boolean,
): string {
  const name = `${topic}-${partition}`
  if (lost.length === 0) {
    const inBucket = isTiered ? ', and no record is missing that only the bucket had' : ''
    return `no running replica of ${name} has met damage that cannot be repaired${inBucket}`
  }

  const rows = lost.map(({ brokerId, from, to }) => [brokerId, from, to - 1])
  const putBack = isTiered
    ? " If they were in the bucket, first try to put their objects back, from the bucket's versions or from a former bucket."
    : ''
  const advice = isGivenUp
    ? 'These records are given up. Consumers and new replicas go on behind them.'
    : `Consumers and new replicas wait at these records.${putBack} To go on without them: ${commandLine('topic damage', [name], { '--give-up': true })}`
  return `${table(['BROKER', 'FIRST OFFSET', 'LAST OFFSET'], rows)}\n\n${advice}`
}

function waitText({ topic, partition }: TopicPartition, before: Damage, now: Damage): string[] {
  if (now.whyNotLeading !== null) return [`${topic}-${partition} is not served: ${now.whyNotLeading}`]
  return before.whyNotLeading === null ? [] : [`${topic}-${partition} no longer waits for the bucket`]
}
