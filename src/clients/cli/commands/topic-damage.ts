import type { Command } from 'commander'
import { httpUrl } from '../../../shared/base/node-address.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { LostRanges } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { BrokerView } from '../../../shared/protocol/rest/schemas.ts'
import { partitionName } from '../partition-name.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { table } from '../table.ts'

/** A storage node reads whole segments before it answers, and may write them anew. */
const ANSWER_MS = 600_000

type Loss = LostRanges['lost'][number] & { readonly brokerId: number }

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
        const lost = giveUp ? await askEach(session, brokers, routes.giveUpDamage, name) : found
        session.print({ lost, givenUp: giveUp }, () => lossText(name, lost, giveUp))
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
): Promise<Loss[]> {
  const losses: Loss[] = []
  for (const { brokerId, host, port } of brokers) {
    const { lost } = await client
      .at(httpUrl(host, port), ANSWER_MS)
      .call(route, { params: { name: topic, id: partition } })
    losses.push(...lost.map(range => ({ brokerId, ...range })))
  }
  return losses
}

function lossText({ topic, partition }: TopicPartition, lost: readonly Loss[], isGivenUp: boolean): string {
  const name = `${topic}-${partition}`
  if (lost.length === 0) return `no running replica of ${name} has met damage that cannot be repaired`

  const rows = lost.map(({ brokerId, from, to }) => [brokerId, from, to - 1])
  const advice = isGivenUp
    ? 'These records are given up. Consumers and new replicas go on behind them.'
    : `Consumers and new replicas wait at these records. To go on without them: dmq topic damage ${name} --give-up`
  return `${table(['BROKER', 'FIRST OFFSET', 'LAST OFFSET'], rows)}\n\n${advice}`
}
