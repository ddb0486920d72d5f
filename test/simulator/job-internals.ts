// All that the simulator takes from inside the nodes' code for jobs and share groups. For anything else it asks as a client does.

import type { TopicIdPartition } from '../../src/shared/base/topic-partition.ts'
import { hashOf } from '../../src/storage-node/jobs/log/job-keys.ts'
import { unlessNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import type { Store } from '../../src/storage-node/jobs/store/store.ts'
import type { BrokerProcess } from './brokers/broker-process.ts'

export type { Status } from '../../src/storage-node/jobs/rules/status.ts'
export { keyHashOf } from '../../src/storage-node/jobs/store/changes/steps.ts'
export { HISTORY_MS_MIN } from '../../src/storage-node/jobs/store/history.ts'
export { HELD_MS } from '../../src/storage-node/jobs/store/keys/expected-children.ts'
export type { Store }

const LISTS = ['ready', 'active', 'delayed', 'blocked', 'completed', 'failed', 'links'] as const

const schedulesOf = ({ assembled }: BrokerProcess) => assembled!.jobs.schedules

/** Returns the state that a process has as the leader of a share group's partition, and the end of that log. */
export function ledShareOf({ assembled }: BrokerProcess, key: TopicIdPartition & { readonly group: string }) {
  const led = assembled?.jobs.shares.loaded(key)
  return led && { state: led.partition.state, end: led.log.end }
}

/** True if it leads a queue that has a job with this id, committed or not. */
export function hasJob(process: BrokerProcess, id: string): boolean {
  return [...schedulesOf(process).all].some(
    ({ queueLog }) => queueLog.statuses.table.get(hashOf('status', id)) !== undefined,
  )
}

/** Counts jobs and links. */
export function rowsOf({ table }: Store): number {
  return LISTS.reduce((sum, list) => sum + table.count(list), 0)
}

export function rowsTakenIn(process: BrokerProcess): number {
  const { jobsMax, capacity } = schedulesOf(process)
  return jobsMax - capacity
}

export function setRowsMax(process: BrokerProcess, jobsMax: number): void {
  Object.assign(schedulesOf(process), { jobsMax })
}

/** Calls back in a transaction of each queue that the process leads. */
export async function inEachStore(process: BrokerProcess, work: (store: Store) => unknown): Promise<void> {
  for (const { queue } of schedulesOf(process).all) {
    const store = queue?.store
    if (store !== undefined)
      await unlessNotReady(
        store.write(() => work(store)),
        undefined,
      )
  }
}
