import type { Layer } from './brokers/layer.ts'
import { BrokerRun } from './brokers/run.ts'
import { ClientsRun } from './clients/run.ts'
import { Cloning } from './clones/cloning.ts'
import { Copying } from './copies/copying.ts'
import type { Feature } from './features.ts'
import { Flowing } from './flows/flowing.ts'
import { SharedHosts } from './hosts/shared-hosts.ts'
import { FairQueue } from './keys/fair-queue.ts'
import { OrderedQueue } from './keys/ordered-queue.ts'
import { Controls } from './queues/controls.ts'
import { EventJobs } from './queues/events.ts'
import { SentJobs } from './queues/sent-jobs.ts'
import { QueueTrials } from './queues/trials.ts'
import { type RunOptions, type RunResult, resultOf } from './run.ts'
import { SchemaChanges } from './schemas/schema-changes.ts'
import { SharesRun } from './shares/run.ts'
import { DurableQueue } from './steps/durable-queue.ts'
import { SubscribedQueue } from './subscriptions/subscribed-queue.ts'
import { Tiering } from './tiers/tiering.ts'
import { Upgrading } from './upgrades/upgrading.ts'

export type MixedRunOptions = RunOptions & { readonly brokers: number; readonly features: readonly Feature[] }

/** Runs one seed with storage nodes and these features. Clients and share groups are kinds of runs, and the others are layers over any kind. */
export async function runMixedSeed(options: MixedRunOptions): Promise<RunResult> {
  const has = (feature: Feature): boolean => options.features.includes(feature)
  const hasClients = has('clients')
  const hasOtherQueues = has('queues') || has('keys') || has('subscriptions') || has('steps')
  const layers: Layer[] = [
    ...(has('hosts') ? [new SharedHosts()] : []),
    ...(has('schemas') ? [new SchemaChanges()] : []),
    ...(has('queues') ? [new QueueTrials(), new EventJobs(), new Controls(), new SentJobs()] : []),
    ...(has('flows')
      ? [new Flowing({ isCopied: has('copies'), isAlone: !has('shares') && !hasOtherQueues })]
      : []),
    ...(has('keys') ? [new FairQueue(), new OrderedQueue()] : []),
    ...(has('subscriptions') ? [new SubscribedQueue()] : []),
    ...(has('steps') ? [new DurableQueue()] : []),
    ...(has('copies') ? [new Copying()] : []),
    ...(has('clones') ? [new Cloning()] : []),
    ...(has('tiers')
      ? [
          new Tiering({
            hasClients,
            mayLose: !hasClients && !has('schemas') && !has('flows') && !hasOtherQueues,
          }),
        ]
      : []),
  ]
  // It lowers the level that the others have planned, and raises it before they prepare anything.
  if (has('upgrades')) layers.unshift(new Upgrading())
  const Kind = has('shares') ? SharesRun : hasClients ? ClientsRun : BrokerRun
  try {
    const result = await resultOf(new Kind({ ...options, layers }), options.seed)
    return { ...result, features: options.features }
  } finally {
    for (const layer of layers) layer.detach?.()
  }
}
