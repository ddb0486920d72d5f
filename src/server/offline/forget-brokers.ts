import { registrationOf } from '../../shared/metadata/broker.ts'
import type { Command } from '../../shared/metadata/command.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { NOT_STARTED_IN_CLONE } from '../../shared/metadata/recovery.ts'

/**
 * Yields the commands after which the metadata of a clone no longer leads to the brokers of its original. Each must be applied
 * before the next is taken. The brokers get their real addresses when they register.
 */
export function* forgetBrokers(image: Image, time: number): Generator<Command> {
  for (const broker of image.brokers()) {
    const { brokerId } = broker
    yield {
      type: 'RegisterBrokerCommand',
      time,
      ...registrationOf(broker),
      // No name under this domain resolves (RFC 2606).
      host: `broker-${brokerId}.invalid`,
      listeners: [],
      previousBrokerEpoch: broker.brokerEpoch,
    }
    const { brokerEpoch } = image.broker(brokerId)!
    yield {
      type: 'UpdateBrokerStatusCommand',
      time,
      brokerId,
      brokerEpoch,
      status: 'OFFLINE',
      reason: NOT_STARTED_IN_CLONE,
    }
  }
}
