import { DmqError } from 'dmq-wire/base/errors'
import type { PeerMessage, ResponseIn } from '../../shared/protocol/peers/message.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { SharePartition } from '../../shared/protocol/rest/group-schemas.ts'
import type { Broker } from '../broker/broker.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import type { LoadedShareGroup } from '../coordinators/groups/share/share-groups.ts'
import { noCoordinator, partitionsOfGroup, serveCoordinatorSide } from './coordinator-side.ts'
import { serveLogSide } from './log-side.ts'
import type { ShareLeaders } from './share-leaders.ts'

/** The way from any storage node to the coordinators of share groups. */
export class ShareGroupClient {
  readonly #broker: Broker
  readonly #groups: GroupCoordinator

  constructor(delivery: ShareLeaders, groups: GroupCoordinator) {
    this.#broker = delivery.broker
    this.#groups = groups
    serveCoordinatorSide(delivery.broker, groups)
    serveLogSide(delivery)
  }

  /** Asks the coordinator of a group. While there is none that is ready, it asks again. */
  async #ask<Request extends { readonly group: string }, Response>(
    message: PeerMessage<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const { peerClient } = this.#broker
    let failure = noCoordinator(request.group)
    const response = await peerClient.retry<Response>(async () => {
      const coordinator = peerClient.coordinatorOf(request.group)
      if (typeof coordinator !== 'number') return UNKNOWN
      return peerClient.askOnce(coordinator, message, request).catch(error => {
        if (!(error instanceof DmqError && /_NOT_AVAILABLE$/.test(error.code))) throw error
        failure = error
        return UNKNOWN
      })
    })
    if (response === UNKNOWN) throw failure
    return response
  }

  /** Resolves with the names of the share groups and queues that this node coordinates. */
  async coordinated(): Promise<string[]> {
    const shards = await this.#groups.shards()
    if (shards === null) throw new DmqError('COORDINATOR_NOT_AVAILABLE', 'groups are being loaded')
    return shards.flatMap(({ shares }) => Array.from(shares.groups, ({ id }) => id))
  }

  /** For a group that this node coordinates. */
  partitionsOf(group: LoadedShareGroup): Promise<SharePartition[]> {
    return partitionsOfGroup(this.#broker, this.#groups, group)
  }

  /** {@link messages.reserveGroup} */
  async reserve(group: string, creates: boolean): Promise<{ readonly isNew: boolean }> {
    if (this.#broker.peerClient.partitionOfGroup(group) === null) await this.#groups.createTopic()
    return this.#ask(messages.reserveGroup, { group, creates })
  }

  survey(group: string): Promise<ResponseIn<typeof messages.surveyGroup>> {
    return this.#ask(messages.surveyGroup, { group })
  }

  /** Resolves with what a group has not finished in each partition of a topic. All of it, if there is no such group. */
  unfinished(group: string, topic: string): Promise<ResponseIn<typeof messages.listUnfinished>> {
    return this.#ask(messages.listUnfinished, { group, topic })
  }

  async delete(group: string): Promise<void> {
    await this.#ask(messages.deleteShareGroup, { group })
  }
}
