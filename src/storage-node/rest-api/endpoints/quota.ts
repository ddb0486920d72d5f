import { DmqError } from 'dmq-wire/base/errors'
import { sleep } from '../../../shared/io/clock.ts'
import type { AnyApi } from '../../../shared/protocol/kafka/apis/api.ts'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import type { LeaderClient } from '../../kafka-api/leader-client.ts'

/** Clients give up on a request that waits much longer, and then cannot know whether it was written. */
const WAIT_MS_MAX = 5_000

/**
 * Waits until the caller of `client` is within its quota for this API at the brokers that `isAsked` chooses. Throws
 * THROTTLING_QUOTA_EXCEEDED if that takes long; nothing is done by then. Null: the cluster has no quotas.
 */
export function awaitQuota(
  client: LeaderClient,
  api: AnyApi,
  call: Pick<Call, 'caller' | 'setHeader'>,
  isAsked: (brokerId: number) => boolean,
): Promise<void> | null {
  return client.broker.clusterView.image.cluster.quotas === undefined
    ? null
    : waitWhileHeld(client, api, call, isAsked)
}

async function waitWhileHeld(
  client: LeaderClient,
  api: AnyApi,
  call: Pick<Call, 'caller' | 'setHeader'>,
  isAsked: (brokerId: number) => boolean,
): Promise<void> {
  const { clock, clusterView } = client.broker
  const deadline = clock.monotonic() + WAIT_MS_MAX
  const heldAt = (brokerId: number): number => {
    const heldMs = client.heldMs(brokerId, api)
    return heldMs > 0 && isAsked(brokerId) ? heldMs : 0
  }
  while (clusterView.image.cluster.quotas !== undefined) {
    const heldMs = Math.max(0, ...clusterView.image.brokers().map(({ brokerId }) => heldAt(brokerId)))
    if (heldMs === 0) return
    if (clock.monotonic() + heldMs > deadline) {
      const seconds = Math.ceil(heldMs / 1_000)
      call.setHeader('retry-after', `${seconds}`)
      throw new DmqError(
        'THROTTLING_QUOTA_EXCEEDED',
        `${call.caller.principal} has used up its quota, and nothing was ${api === produce ? 'written' : 'done'}. Send the request again in ${seconds} s`,
      )
    }
    await sleep(clock, heldMs)
  }
}
