import assert from 'node:assert/strict'
import type { Lateness } from '../../../../src/metadata-node/controller/brokers/lateness.ts'
import { explainBroker } from '../../../../src/metadata-node/insight/explain/explain-broker.ts'
import { explainPartition } from '../../../../src/metadata-node/insight/explain/explain-partition.ts'
import type { Finding } from '../../../../src/metadata-node/insight/explain/finding.ts'
import { MetadataState } from '../../../../src/metadata-node/node/metadata-state.ts'
import { type Command, encodeCommand } from '../../../../src/shared/metadata/command.ts'
import type { Applied } from '../../../../src/shared/metadata/metadata.ts'
import { type Intent, Machine } from '../../shared/metadata/machine.ts'
import { FakeClock } from '../consensus/fake-clock.ts'

/** A machine that keeps the history of what it applies, and can explain its state from it. */
export class HistoryMachine extends Machine {
  readonly metadata: MetadataState

  constructor(metadata = new MetadataState(new FakeClock())) {
    super(metadata.image)
    this.metadata = metadata
  }

  protected override applyAt(command: Command, index: number): Applied {
    return this.metadata.apply(index, command.type, Buffer.from(encodeCommand(command)))
  }

  get texts(): string[] {
    return this.metadata.history.entries.map(({ text }) => text)
  }

  /** Sets the ISR of a partition, as its leader would. Members come with the epochs that they have. */
  setIsr(topic: string, members: readonly number[], partition = 0): void {
    const { leader, leaderEpoch, partitionEpoch } = this.partition(topic, partition)
    const epochOf = (brokerId: number): number => this.image.broker(brokerId)!.brokerEpoch
    const newIsr = members.map(brokerId => ({ brokerId, brokerEpoch: epochOf(brokerId) }))
    this.accept({
      type: 'UpdateISRCommand',
      brokerId: leader!,
      brokerEpoch: epochOf(leader!),
      changes: [{ topic, partition, leaderEpoch, partitionEpoch, newIsr }],
    })
  }

  /** Makes a broker OFFLINE. Returns the version at which that happened. */
  lose(brokerId: number, reason = 'no heartbeat for 6000 ms'): number {
    this.accept({ ...this.status(brokerId, 'OFFLINE'), reason, by: 'session timeout' } as Intent)
    return this.index
  }

  explained(topicName: string, id = 0): readonly Finding[] {
    const topic = this.image.topic(topicName)!
    return explainPartition(this.image, this.metadata.history, {
      topic,
      partition: this.image.partition(topic.rows[id]!),
    })
  }

  /** Returns the only finding about the partition. Fails if there are more or none. */
  theFinding(topicName: string, id = 0): Finding {
    const findings = this.explained(topicName, id)
    assert.equal(findings.length, 1, JSON.stringify(findings, null, 2))
    return findings[0]!
  }

  explainedBroker(brokerId: number, lateness: Lateness | null = null): readonly Finding[] {
    const steps = explainBroker(this.image, this.metadata.history, this.image.broker(brokerId)!, { lateness })
    for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value
  }
}

/** Returns a finding as a list of lines, each with its version. Causes are indented below it. */
export function lines(finding: Finding, depth = 0): string[] {
  const version = finding.version === undefined ? '' : ` @${finding.version}`
  return [
    `${'  '.repeat(depth)}${finding.what}${version}`,
    ...finding.because.flatMap(cause => lines(cause, depth + 1)),
  ]
}
