import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { httpUrl } from 'dmq-wire/base/node-address'
import { ForeignNodes } from '../../../../src/shared/base/foreign-nodes.ts'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import type { DialEvents, Hello, Session } from '../../../../src/shared/io/session.ts'
import { Broker } from '../../../../src/storage-node/broker/broker.ts'
import { KeptLogs } from '../../../../src/storage-node/broker/cleanup/kept-logs.ts'
import type { ClusterView } from '../../../../src/storage-node/broker/cluster-view.ts'
import { type HostedPartition, hostedOf } from '../../../../src/storage-node/broker/hosted-partition.ts'
import type { BrokerLimits } from '../../../../src/storage-node/broker/limits.ts'
import type { LocalPartition } from '../../../../src/storage-node/broker/local-partition.ts'
import { DeletedLogs } from '../../../../src/storage-node/broker/restores/deleted-logs.ts'
import { RollbackNote } from '../../../../src/storage-node/broker/restores/rollback-note.ts'
import type { Records } from '../../../../src/storage-node/records/records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { openRecordsOn, SMALL } from '../records/store.ts'

const WAIT_MS = 60_000

export async function until(what: () => string, isSo: () => boolean): Promise<void> {
  for (const end = performance.now() + WAIT_MS; !isSo(); await pause(1))
    assert.ok(performance.now() < end, `waited for: ${what()}`)
}

/** Appends a batch at a leader, however few replicas are in sync. Returns its offset. */
export function appendTo(hosted: LocalPartition, batch: Buffer): number {
  const result = hosted.appendAsLeader(batch, { needsMinIsr: false })
  assert.ok(result.kind === 'appended', result.kind)
  return result.baseOffset
}

/** Brokers with their records, in one process. All have the newest metadata at once. Their sessions are function calls. */
export class Brokers {
  readonly machine: Machine
  readonly #brokers = new Map<number, Broker>()
  readonly #records = new Map<number, Records>()
  readonly #disks = new Map<number, AsyncDisk>()
  /** The free space of the first broker. */
  readonly spaceOfFirst = {
    writeFault: null as string | null,
    spaceForCompaction: Number.POSITIVE_INFINITY,
    hasReserveFor: () => false,
  }
  /** Errors that occurred while records were copied. */
  readonly faults: string[] = []
  /** Ids of brokers that supplied records which a disk had lost. */
  readonly repaired: number[] = []
  /** Ids of brokers that have discarded a stale log. */
  readonly copiedAgain: number[] = []
  /** Awaited before the broker `to` gets an answer of another one. */
  answering: (to: number) => Promise<void> = async () => {}
  readonly strangers = new ForeignNodes(Date.now, () => {})
  /** {@link ClusterView.recoveryEpoch} */
  recoveryEpoch = 0
  /** Set for the next change of the metadata if it goes back in time without a recovery. */
  goesBack = false
  /** Has the list of kept logs, in a folder for each broker. */
  readonly keptLists = new MemoryDisk()
  /** {@link ClusterView.clockAheadMs} */
  clockAheadMs = 0
  /** For brokers that start from now on. */
  limits: Partial<BrokerLimits> = {}
  /** Errors of disks. A real process would end with them. */
  readonly failures: unknown[] = []

  constructor(machine = new Machine().withBrokers(1, 2)) {
    this.machine = machine
  }

  /** Creates a topic. All its partitions have copies on `brokerIds`, and the first of these leads. */
  createTopic(
    topicName: string,
    partitions = 1,
    config: Readonly<Record<string, string>> = {},
    brokerIds: readonly number[] = [1, 2],
  ): void {
    const assignments = Array.from({ length: partitions }, () => brokerIds)
    const topicId = `00000000-0000-4000-8000-${String(this.machine.index).padStart(12, '0')}`
    // The batches of tests are from 1970.
    const kept = { 'retention.ms': '-1', ...config }
    this.machine.accept({ type: 'CreateTopicCommand', topicName, topicId, assignments, config: kept })
  }

  /** Starts a broker. A broker that has run before restarts, and all its records are then in segments. */
  async start(
    brokerId: number,
    disk = this.#disks.get(brokerId) ?? asyncDisk(new MemoryDisk()),
  ): Promise<void> {
    await this.#brokers.get(brokerId)?.stop()
    this.#disks.set(brokerId, disk)
    const { records, failures } = await openRecordsOn(disk, SMALL)
    this.#records.set(brokerId, records)
    this.failures.push(failures)

    const folder = `/${brokerId}`
    this.keptLists.makeFolder(folder)

    const ignored = (): void => {}
    const broker = new Broker({
      clusterView: this.#viewOf(brokerId),
      records,
      keptLogs: new KeptLogs({ disk: this.keptLists, folder, records }),
      deletedLogs: new DeletedLogs(this.keptLists, folder),
      rollbackNote: new RollbackNote({
        disk: this.keptLists,
        folder,
        brokerId,
        image: this.machine.image,
        hasLogs: true,
      }),
      clock: nodeClock,
      ...(brokerId === 1 && { space: this.spaceOfFirst }),
      // No replica ever counts as lagging: otherwise a test could pass only because the check for such replicas wakes
      // something.
      limits: { lagMs: 2 ** 31, ...this.limits },
      dialer: { dial: (url, hello, events) => this.#dial(url, hello, events) },
      events: {
        damaged: ignored,
        givenUp: ignored,
        resolved: ignored,
        compacted: ignored,
        notCompacted: ignored,
        repaired: ({ brokerId }) => this.repaired.push(brokerId),
        deleted: ignored,
        kept: ignored,
        notDeleted: ({ error }) => this.failures.push(error),
        follows: ignored,
        leaderLost: ({ reason }) => this.faults.push(reason),
        cut: ignored,
        copiedAgain: () => this.copiedAgain.push(brokerId),
        notCopied: ({ reason }) => this.faults.push(reason),
      },
    })

    this.#brokers.set(brokerId, broker)
    this.changed()
  }

  /** Stops a broker. It copies nothing until it is started again. */
  async stop(brokerId: number): Promise<void> {
    this.setStatus(brokerId, 'OFFLINE')
    await this.broker(brokerId).stop()
    this.#brokers.delete(brokerId)
  }

  #viewOf(brokerId: number): ClusterView {
    const { machine } = this
    const changed = (): void => this.changed()
    const recoveryEpoch = (): number => this.recoveryEpoch

    return {
      brokerId,
      get incarnationId() {
        // Null for a plain broker, which its peers then know it by.
        return machine.image.broker(brokerId)!.incarnationId!
      },
      get url() {
        const { host, port } = machine.image.broker(brokerId)!
        return httpUrl(host, port)
      },
      strangers: this.strangers,
      clusterId: 'cluster',
      changedPartitions: {
        takeGroups: () => null,
        take: () => null,
        takeGoneBack: () => this.goesBack,
      } as unknown as ClusterView['changedPartitions'],
      clockAheadMs: this.clockAheadMs,
      lacksController: false,
      get recoveryEpoch() {
        return recoveryEpoch()
      },
      get image() {
        return machine.image
      },
      get brokerEpoch() {
        return machine.image.broker(brokerId)!.brokerEpoch
      },
      get serves() {
        return machine.image.isActive(brokerId)
      },
      controller: {
        async alterPartitions(changes) {
          const { brokerEpoch } = machine.image.broker(brokerId)!
          machine.apply({ type: 'UpdateISRCommand', brokerId, brokerEpoch, changes })
          setImmediate(changed)
        },
      },
    }
  }

  /** Tells all brokers that the metadata changed. */
  changed(): void {
    for (const broker of this.#brokers.values()) broker.metadataChanged()
    this.goesBack = false
  }

  /** Changes the broker's status in the metadata, as the controller would. */
  setStatus(brokerId: number, status: 'ONLINE' | 'OFFLINE'): void {
    this.machine.setStatus(brokerId, status)
    this.changed()
  }

  broker(brokerId: number): Broker {
    return this.#brokers.get(brokerId)!
  }

  records(brokerId: number): Records {
    return this.#records.get(brokerId)!
  }

  hosted(brokerId: number, topic = 't', partition = 0): HostedPartition {
    return hostedOf(this.broker(brokerId).hosted(this.machine.image.topic(topic)!.id, partition)!)
  }

  #dial(url: string, hello: Hello, { opened, closed }: DialEvents): { close(reason: string): void } {
    const target = this.#brokers.get(Number(new URL(url).port) - 9_000)
    let there: ReturnType<Broker['followedBy']> | null = null
    let isOpen = true

    const close = (reason: string): void => {
      if (!isOpen) return
      isOpen = false
      there?.closed(reason, false)
      closed(reason, target === undefined)
    }

    const request: Session['request'] = async (name, body) => {
      const answer = await there!.respond(name, Buffer.from(body as Uint8Array)).catch((error: unknown) => {
        close(String(error))
        throw error
      })
      await this.answering(hello.brokerId)
      if (!isOpen) throw new Error('the session is closed')
      return { status: answer.status, body: Buffer.concat(answer.body as Buffer[]) }
    }

    setImmediate(() => {
      if (target === undefined) return close('nobody listens')
      there = target.followedBy(hello, { request, close })
      opened({ request, close })
    })
    return { close }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const broker of this.#brokers.values()) await broker.stop()
  }
}
