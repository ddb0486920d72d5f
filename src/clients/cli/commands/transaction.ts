import { type Command, InvalidArgumentError, Option } from 'commander'
import { printable } from 'dmq-wire/base/printable'
import { timeText } from 'dmq-wire/base/time-text'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { TransactionView } from '../../../shared/protocol/rest/transaction-schemas.ts'
import { typedName, withName } from '../arguments.ts'
import { partitionName } from '../partition-name.ts'
import { clusterOptions, inSession } from '../session.ts'
import { noteSilent } from '../silent-brokers.ts'
import { sheet, table } from '../table.ts'

export function transaction(program: Command): void {
  const group = program.command('transaction').description('transactions: which are open, and since when')

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list transactional ids')
    .option('--open', 'only those with an open transaction, the oldest first')
    .addHelpText('after', '\nExample:\n  dmq transaction list --open')
    .action(async ({ open = false }: { open?: boolean }, command: Command) => {
      await inSession(command, async ({ client, print, note }) => {
        const answer = await client.call(routes.listTransactions)
        noteSilent(note, answer, 'transactions')
        const { transactions } = answer
        const wanted = open ? opened(transactions) : transactions
        print(wanted, () => listText(wanted, open))
      })
    })

  withName(clusterOptions(group.command('describe')), '<transactional id>')
    .description('show a producer, and the partitions of its open transaction')
    .addHelpText('after', '\nExample:\n  dmq transaction describe billing')
    .action(async (_name: string, _options: object, command: Command) => {
      const id = typedName(command)
      await inSession(command, async ({ client, print }) => {
        const view = await client.call(routes.describeTransaction, { params: { transactionalId: id } })
        print(view, () => transactionText(view))
      })
    })

  withName(clusterOptions(group.command('abort')), '<transactional id>')
    .description('abort an open transaction; its producer is fenced, and must restart')
    .addHelpText('after', '\nExample:\n  dmq transaction abort billing')
    .action(async (_name: string, _options: object, command: Command) => {
      const id = typedName(command)
      await inSession(command, async ({ client, print }) => {
        await client.call(routes.abortTransaction, { params: { transactionalId: id } })
        print({ aborted: id }, () => `${printable(id)} has no open transaction any more`)
      })
    })

  resolve(group)
}

function resolve(group: Command): void {
  clusterOptions(group.command('resolve'))
    .argument('<partition>', 'such as orders-3', partitionName)
    .argument(
      '<offset>',
      'the first offset of the transaction, as dmq explain partition names it',
      offsetNumber,
    )
    .description('commit or abort a hanging transaction in one partition')
    .option('--commit', 'commit its records')
    .addOption(new Option('--abort', 'abort its records').conflicts('commit'))
    .addHelpText('after', '\nExample:\n  dmq transaction resolve orders-3 1200 --commit')
    .action(
      async (
        { topic, partition }: TopicPartition,
        offset: number,
        { commit = false, abort = false },
        command: Command,
      ) => {
        if (!commit && !abort) command.error('error: say how the transaction ends, with --commit or --abort')
        await inSession(command, async ({ client, print }) => {
          await client.call(routes.resolveTransaction, {
            params: { name: topic, id: partition, firstOffset: offset },
            body: { commit },
          })
          const text = `the transaction from offset ${offset} of ${topic}-${partition} is ${commit ? 'committed' : 'aborted'}`
          print({ topic, partition, firstOffset: offset, commit }, () => text)
        })
      },
    )
}

function offsetNumber(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError(`${JSON.stringify(text)} is not an offset; a whole number is expected.`)
}

function opened(transactions: readonly TransactionView[]): readonly TransactionView[] {
  return transactions
    .filter(({ startedAt }) => startedAt !== null)
    .toSorted((a, b) => a.startedAt! - b.startedAt!)
}

function listText(transactions: readonly TransactionView[], isOpen: boolean): string {
  if (transactions.length === 0) return isOpen ? 'no transaction is open' : 'no producer uses transactions'
  const rows = transactions.map(({ transactionalId, state, startedAt, coordinator }) => [
    ...[transactionalId, state, startedAt === null ? null : timeText(startedAt), coordinator],
  ])
  return table(['TRANSACTIONAL ID', 'STATE', 'OPEN SINCE', 'COORDINATOR'], rows)
}

function transactionText(view: TransactionView): string {
  const { transactionalId, state, startedAt, timeoutMs, producerId, producerEpoch, topics } = view
  const partitions = topics.flatMap(({ topic, partitions }) => partitions.map(each => `${topic}-${each}`))
  return sheet([
    ['transactional id', transactionalId],
    ['state', state],
    ['open since', startedAt === null ? null : timeText(startedAt)],
    ['aborted after', `${timeoutMs / 1_000} s`],
    ['producer', `${producerId}, epoch ${producerEpoch}`],
    ['partitions', partitions.join(', ') || null],
    ['coordinator', view.coordinator],
  ])
}
