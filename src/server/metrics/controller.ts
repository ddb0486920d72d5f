import type { Controller } from '../../metadata-node/controller/controller.ts'
import type { Exposition } from '../../shared/base/exposition.ts'

type Watched = Pick<Controller, 'dutiesOrNull' | 'heartbeats' | 'pushCounts'>

/** Metrics of the controller: sessions of storage nodes, and metadata that is brought to them. */
export function controllerMetrics(exposition: Exposition, controller: Watched, version: () => number): void {
  const pushes = exposition.once(() => controller.dutiesOrNull?.publisher.status() ?? [])
  exposition.gauge(
    {
      name: 'dmq_broker_sessions',
      help: 'Brokers whose session with the controller has not run out.',
    },
    () => controller.dutiesOrNull?.brokers.sessionCount ?? null,
  )
  exposition.gauge(
    {
      name: 'dmq_brokers_unreachable',
      help: 'Brokers whose heartbeats to the controller are late by half a session, and that are not fenced yet.',
    },
    () => controller.dutiesOrNull?.brokers.unreachable().length ?? null,
  )
  exposition.counter(
    {
      name: 'dmq_brokers_late_total',
      help: 'Times that a broker became UNREACHABLE, whether it was fenced then or was heard again.',
    },
    () => controller.heartbeats.late,
  )

  exposition.counters(
    {
      name: 'dmq_broker_heartbeats_total',
      help: 'Heartbeats of brokers at this node, by result: ACCEPTED, or the code of the error.',
      labels: ['result'],
    },
    tell => {
      for (const [result, count] of controller.heartbeats.counts) tell(count, { result })
    },
  )

  exposition.counters(
    {
      name: 'dmq_pushes_total',
      help: 'Pushes of metadata to storage nodes, by result: done or failed.',
      labels: ['result'],
    },
    tell => {
      for (const [result, count] of Object.entries(controller.pushCounts)) tell(count, { result })
    },
  )
  exposition.gauges(
    {
      name: 'dmq_push_lag_versions',
      help: 'Versions that the storage node is known to be behind the controller.',
      labels: ['broker'],
    },
    tell => {
      for (const { brokerId, version: has } of pushes())
        tell(has === null ? version() : Math.max(0, version() - has), { broker: brokerId })
    },
  )
  exposition.gauges(
    {
      name: 'dmq_push_failures',
      help: 'Pushes of the controller to the storage node that failed since the last one that did not.',
      labels: ['broker'],
    },
    tell => {
      for (const { brokerId, failures } of pushes()) tell(failures, { broker: brokerId })
    },
  )
}
