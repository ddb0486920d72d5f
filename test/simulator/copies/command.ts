import { isExplained, messageOf } from 'dmq-wire/base/errors'
import { ClusterTarget } from '../../../src/clients/copy/cluster-target.ts'
import { Copy } from '../../../src/clients/copy/copy.ts'
import type { Source, Target } from '../../../src/clients/copy/ends.ts'
import { DirectoryStore } from '../../../src/clients/copy/folder/directory-store.ts'
import { FolderSource } from '../../../src/clients/copy/folder/folder-source.ts'
import { FolderTarget } from '../../../src/clients/copy/folder/folder-target.ts'
import { KafkaClient } from '../../../src/clients/copy/kafka/client.ts'
import { KafkaSource } from '../../../src/clients/copy/kafka/kafka-source.ts'
import { NO_LOGIN } from '../../../src/clients/copy/kafka/login-settings.ts'
import type { CopyOptions } from '../../../src/clients/copy/options.ts'
import { runCopy } from '../../../src/clients/copy/run.ts'
import { type Clock, sleep } from '../../../src/shared/io/clock.ts'
import type { DialForeign } from '../../../src/shared/io/foreign-socket.ts'
import type { HttpRequest } from '../../../src/shared/io/http-client.ts'
import { fetch } from '../../../src/shared/protocol/kafka/apis/fetch.ts'
import type { Chance } from '../../harness/chance.ts'
import { hostOf, KAFKA_PORT, metadataUrl, nodeAt } from '../brokers/addresses.ts'
import { brokerDisk } from '../brokers/broker-disk.ts'
import { BrokerMachine } from '../brokers/broker-machine.ts'
import { KafkaConnection } from '../brokers/kafka-connection.ts'
import { VirtualHttp } from '../brokers/virtual-http.ts'
import type { Caller } from '../brokers/wire.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import { CLIENT } from '../clients/kafka-client.ts'
import { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'
import { MachineClock, VirtualClock } from '../world/virtual-clock.ts'

export const FOLDER = '/backup'
const FILE_BYTES = 1_500
/** A backup passes through both formats, and its files through rounds and pages. */
const LISTS = { inlineFilesMax: 4, roundsMax: 2, pageFiles: 3 }

export type Kind = 'once' | 'follow' | 'finish'

export type CommandLine = Omit<CopyOptions, 'clock' | 'isFollowing'> & {
  readonly kind: Kind
  /** Default: the cluster. */
  readonly from?: 'folder'
  readonly to: 'folder' | 'cluster'
}

/** Returns a machine on which a user runs commands. Its disk has the backup. */
export function newUserMachine(timeline: Timeline, chance: Chance): BrokerMachine {
  const clock = new MachineClock(timeline, { skewMs: 0, rate: 1, granularityMs: 0 })
  return new BrokerMachine(CLIENT, '', clock, chance)
}

/** One process of `dmq copy`, put together as `clients/cli/copy/` does it, on the virtual clock, disk and wire. */
export class Command implements Caller {
  readonly nodeId = CLIENT
  readonly life = new ProcessLife()
  readonly #world: BrokerWorld
  readonly #machine: BrokerMachine
  readonly #clock: Clock
  readonly #interrupt = new AbortController()
  /** Its first fetch waits for this long, as after a pause of its process. Meanwhile the source moves on from what it has shown. */
  stallMs = 0
  #stall: Promise<void> | null = null
  /** Called before it asks the target to open a topic. */
  onPromote = (): void => {}

  constructor(world: BrokerWorld, machine: BrokerMachine) {
    const { timeline, plan } = world.cluster
    this.#world = world
    this.#machine = machine
    this.#clock = new VirtualClock(timeline, machine.clock, this.life, machine.chance, plan.lateness)
  }

  /** Resolves with what it prints as its failure, or with null for exit code 0. Never settles if the process is killed. */
  async run(line: CommandLine): Promise<string | null> {
    const { kind } = line
    const clock = this.#clock
    try {
      const source = line.from === 'folder' ? await FolderSource.open(this.#folder()) : this.#cluster(line)
      const copy = new Copy(source, await this.#open(line), {
        ...line,
        clock,
        isFollowing: kind === 'follow',
      })
      const faults = await runCopy(copy, { kind, signal: this.#interrupt.signal })
      return faults.length === 0 ? null : faults.join('; ')
    } catch (error) {
      if (isExplained(error)) return messageOf(error)
      throw error
    } finally {
      this.life.end()
    }
  }

  /** Ctrl-C. */
  interrupt(): void {
    this.#interrupt.abort()
  }

  get isInterrupted(): boolean {
    return this.#interrupt.signal.aborted
  }

  #cluster({ timeoutMs }: CommandLine): Source {
    const brokers = this.#machine.chance
      .shuffled(this.#world.machines)
      .map(({ id }) => ({ host: hostOf(id), port: KAFKA_PORT }))
    return new KafkaSource(
      new KafkaClient(brokers, { dial: this.#dial, clock: this.#clock, login: NO_LOGIN, timeoutMs }),
    )
  }

  #folder(): DirectoryStore {
    const { cluster, plan } = this.#world
    const disk = brokerDisk(this.#machine, this.life, cluster.timeline, plan.diskMs)
    return new DirectoryStore(disk, FOLDER, this.#clock)
  }

  async #open({ to, timeoutMs, tell }: CommandLine): Promise<Target> {
    const { wire, cluster } = this.#world
    if (to === 'folder') {
      const options = { now: () => this.#clock.epoch(), tell, fileBytes: FILE_BYTES, ...LISTS }
      return FolderTarget.open(this.#folder(), options)
    }
    const http = new VirtualHttp(wire, this)
    const send = ({ body, ...request }: HttpRequest) => {
      if (request.method === 'PATCH' && request.url.includes('/topics/')) this.onPromote()
      // A socket would copy the bytes. The sender uses their memory again.
      return http.send({
        ...request,
        ...(body && { body: Buffer.isBuffer(body) ? Buffer.from(body) : body }),
      })
    }
    return new ClusterTarget(cluster.ids.map(metadataUrl), { send, close: () => {} }, timeoutMs)
  }

  readonly #dial: DialForeign = ({ host }) => {
    const connection = new KafkaConnection(
      this.#world.wire,
      this,
      nodeAt(`http://${host}`).nodeId,
      this.#machine.chance,
    )
    return {
      get isOpen() {
        return connection.isOpen
      },
      ask: async (request, silenceMs) => {
        if (request.readInt16BE() === fetch.key) {
          this.#stall ??= sleep(this.#clock, this.stallMs)
          await this.#stall
        }
        if (!connection.isOpen) return null
        return connection.ask(request, silenceMs)
      },
      close: () => connection.close(),
    }
  }
}
