import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { hostPort } from 'dmq-wire/base/node-address'
import { timeText } from 'dmq-wire/base/time-text'
import type { BrokerView } from 'dmq-wire/rest/broker-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import { hostIdOf } from '../../../shared/base/hosts.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { readAtController } from '../controller-read.ts'
import { clusterOptions, inSession } from '../session.ts'
import { sheet, table } from '../table.ts'
import { isGhost } from '../views.ts'
import { brokerDrain } from './broker-drain.ts'
import { brokerKeptLogs } from './broker-kept-logs.ts'

export function broker(program: Command): void {
  const group = program
    .command('broker')
    .description('list, describe, drain and remove brokers (storage nodes)')
  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list brokers')
    .addHelpText('after', '\nExamples:\n  dmq broker list\n  dmq broker list --json')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async session => {
        const { brokers } = await readAtController(
          session,
          requestOf(routes.listBrokers, { query: { limit: 10_000 } }),
        )

        const hasHosts = brokers.some(({ hostId }) => hostId !== undefined)
        const rows = brokers.map(view => [
          view.brokerId,
          hostPort(view.host, view.port),
          view.rack,
          ...(hasHosts ? [hostIdOf(view)] : []),
          view.status,
          view.leaders,
          view.replicas,
          timeText(view.statusSince),
          whyText(view),
        ])
        session.print(brokers, () =>
          table(
            [
              'BROKER',
              'ADDRESS',
              'RACK',
              ...(hasHosts ? ['HOST'] : []),
              'STATUS',
              'LEADERS',
              'REPLICAS',
              'SINCE',
              'WHY',
            ],
            rows,
          ),
        )
      })
    })

  clusterOptions(group.command('describe'))
    .argument('<id>', 'broker id', wholeNumber)
    .description('show a broker')
    .addHelpText('after', '\nExample:\n  dmq broker describe 101')
    .action(async (id: number, _options: object, command: Command) => {
      await inSession(command, async session => {
        const view = await readAtController(
          session,
          requestOf(routes.describeBroker, { params: { brokerId: id } }),
        )
        session.print(view, () => describeText(view))
      })
    })
  brokerDrain(group)
  brokerKeptLogs(group)
}

function whyText(view: BrokerView): string {
  if (isGhost(view))
    return `${view.statusReason}; a ghost, it holds nothing: dmq broker remove ${view.brokerId}`
  if (view.drain === null) return view.statusReason
  // While the status is DRAINING, `statusReason` tells of the drain already. With another status it does not: the broker may be away.
  const wanted = view.drain.mode === 'DRAIN' ? '; to be drained' : '; to be decommissioned'
  return `${view.statusReason}${view.status === 'DRAINING' ? '' : wanted}: ${drainText(view)}`
}

/** Shows how far a drain is, by what still has to leave the broker. */
function drainText({ drain, leaders, replicas }: BrokerView): string {
  const { mode, state, ...atStart } = drain!
  const [left, what, of] =
    mode === 'DRAIN' ? [leaders, 'leadership', atStart.leaders] : [replicas, 'replica', atStart.replicas]
  if (left === 0) return state === 'NEEDED' ? 'done, but still needed' : 'done'
  return `${state === 'STUCK' ? 'stuck, ' : ''}${counted(left, what)} left of ${Math.max(left, of)}`
}

function describeText(view: BrokerView): string {
  return sheet([
    ['broker', view.brokerId],
    ['address', hostPort(view.host, view.port)],
    ['rack', view.rack],
    ['host', hostIdOf(view)],
    ['status', `${view.status} (${whyText(view)})`],
    ['since', timeText(view.statusSince)],
    ['epoch', view.brokerEpoch],
    ['registered', timeText(view.registeredAt)],
    [
      'last heartbeat',
      timeText(view.lastHeartbeatAt) ?? 'not known: a controller knows of those it has heard itself',
    ],
    ['leads', counted(view.leaders, 'partition')],
    ['holds', counted(view.replicas, 'replica')],
  ])
}
