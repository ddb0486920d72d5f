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
import { QueuesRun } from './queues/run.ts'
import { type RunOptions, type RunResult, resultOf } from './run.ts'
import { SchemaChanges } from './schemas/schema-changes.ts'
import { SubscribedQueue } from './subscriptions/subscribed-queue.ts'
import { Tiering } from './tiers/tiering.ts'
import { Upgrading } from './upgrades/upgrading.ts'

export type MixedRunOptions = RunOptions & { readonly brokers: number; readonly features: readonly Feature[] }

/** Runs one seed with storage nodes and these features. Clients and queues are kinds of runs, and the others are layers over any kind. */
export async function runMixedSeed(options: MixedRunOptions): Promise<RunResult> {
  const has = (feature: Feature): boolean => options.features.includes(feature)
  const hasClients = has('clients')
  const hasOtherQueues = has('keys') || has('subscriptions')
  const layers: Layer[] = [
    ...(has('hosts') ? [new SharedHosts()] : []),
    ...(has('schemas') ? [new SchemaChanges()] : []),
    ...(has('flows')
      ? [new Flowing({ isCopied: has('copies'), isAlone: !has('queues') && !hasOtherQueues })]
      : []),
    ...(has('keys') ? [new FairQueue(), new OrderedQueue()] : []),
    ...(has('subscriptions') ? [new SubscribedQueue()] : []),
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
  const Kind = has('queues') ? QueuesRun : hasClients ? ClientsRun : BrokerRun
  try {
    const result = await resultOf(new Kind({ ...options, layers }), options.seed)
    return { ...result, features: options.features }
  } finally {
    for (const layer of layers) layer.detach?.()
  }
}
