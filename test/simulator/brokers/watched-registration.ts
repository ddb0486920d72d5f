import type { DamagedReplica } from '../../../src/shared/metadata/commands/register-broker.ts'
import { LastRegistration } from '../../../src/storage-node/node/last-registration.ts'
import { type BrokerMachine, DATA_FOLDER, RECORDS_FOLDER } from './broker-machine.ts'

/** Tells the machine what its disk proves. */
export class WatchedRegistration extends LastRegistration {
  readonly #machine: BrokerMachine

  constructor(machine: BrokerMachine) {
    super(machine.disk, DATA_FOLDER, RECORDS_FOLDER)
    this.#machine = machine
  }

  override registers(incarnationId: string): void {
    super.registers(incarnationId)
    this.#machine.registers()
  }

  override registered(brokerEpoch: number): void {
    super.registered(brokerEpoch)
    this.#machine.registered()
  }

  override lost(partitions: readonly DamagedReplica[] | null): void {
    super.lost(partitions)
    if (partitions === null) this.#machine.hasServed = false
  }
}
