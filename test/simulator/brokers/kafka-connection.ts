import { ClientConnection, type FrameLink } from '../../../src/shared/protocol/kafka/client-connection.ts'
import { LENGTH_BYTES } from '../../../src/shared/protocol/kafka/headers.ts'
import type { Chance } from '../../harness/chance.ts'
import { VirtualSocket } from '../world/virtual-socket.ts'
import type { Caller, Site, Wire } from './wire.ts'

/** Probability that a request arrives in two pieces. */
const SPLIT = 0.1

/**
 * A client's connection to the request server of a storage node. Bytes keep their order. Once some are lost, no
 * later ones arrive. As Kafka's clients do, it gives up all its requests when one takes too long; those that are on
 * their way still arrive.
 */
export class KafkaConnection implements FrameLink {
  /** Speaks Kafka's protocol on this connection. */
  readonly client = new ClientConnection(this)
  readonly #wire: Wire
  readonly #client: Caller
  readonly #chance: Chance
  readonly #out: (arrived: () => void) => void
  readonly #back: (arrived: () => void) => void
  readonly #forgetClient: () => void
  #server: { readonly site: Site; readonly socket: VirtualSocket } | null = null
  /** Callbacks of the requests that wait for their answers, oldest first. */
  readonly #waiting: ((answer: Buffer | null) => void)[] = []
  #received = Buffer.alloc(0)
  isOpen = true

  constructor(wire: Wire, client: Caller, brokerId: number, chance: Chance) {
    this.#wire = wire
    this.#client = client
    this.#chance = chance
    this.#out = wire.stream(client.nodeId, brokerId)
    const back = wire.stream(brokerId, client.nodeId)
    this.#back = arrived => back(() => client.life.enter('frame', arrived))
    this.#forgetClient = client.life.onEnd(() => this.#carry(null))
    this.#out(() => this.#accept(brokerId))
  }

  /** Resolves with the answer. Null: none has come. */
  ask(request: Buffer, timeoutMs: number): Promise<Buffer | null> {
    this.send(request)
    const late = this.#wire.timeline.after(timeoutMs, () =>
      this.#client.life.enter('timer', () => this.close()),
    )
    return new Promise(resolve => {
      this.#waiting.push(answer => {
        late.cancelled = true
        resolve(answer)
      })
    })
  }

  /** Sends a request that has no answer. */
  send(request: Buffer): void {
    const bytes = Buffer.concat([Buffer.alloc(LENGTH_BYTES), request])
    bytes.writeInt32BE(request.length)
    const cut = this.#chance.happens(SPLIT) ? this.#chance.between(1, bytes.length - 1) : bytes.length
    for (const piece of [bytes.subarray(0, cut), bytes.subarray(cut)])
      if (piece.length > 0) this.#carry(piece)
  }

  /** Null: the end of the stream. */
  #carry(bytes: Buffer | null): void {
    this.#out(() => {
      const server = this.#server
      if (server?.site.life.alive) server.site.life.enter('frame', () => server.socket.arrived(bytes))
      else if (server !== null) this.#reset(server.site.nodeId)
    })
  }

  #accept(brokerId: number): void {
    const { timeline } = this.#wire
    const site = this.#wire.site(brokerId)
    if (!site?.listens) return this.#reset(brokerId)

    const forget = site.life.onEnd(() => timeline.after(0, () => this.#reset(brokerId)))
    const socket = new VirtualSocket({
      soon: run => timeline.after(0, () => site.life.enter('call', run)),
      send: bytes => this.#back(() => this.#receive(bytes)),
      hangUp: () => {
        forget()
        this.#reset(brokerId)
      },
    })
    this.#server = { site, socket }
    site.life.enter('frame', () => site.acceptClient!(socket))
  }

  /** A machine without power sends nothing. */
  #reset(brokerId: number): void {
    if (this.isOpen && this.#wire.isPowered(brokerId)) this.#back(() => this.close())
  }

  #receive(bytes: Buffer): void {
    if (!this.isOpen) return
    this.#received = Buffer.concat([this.#received, bytes])
    while (this.#received.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + this.#received.readInt32BE()
      if (this.#received.length < end) return
      this.#waiting.shift()!(this.#received.subarray(LENGTH_BYTES, end))
      this.#received = this.#received.subarray(end)
    }
  }

  close(): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.#forgetClient()
    this.#carry(null)
    for (const answered of this.#waiting.splice(0)) answered(null)
  }
}

/** The connections of one client. Each is opened when it is needed, and again after it has closed. */
export class KafkaConnections {
  readonly #open = new Map<string, KafkaConnection>()
  readonly #connect: (brokerId: number) => KafkaConnection

  constructor(wire: Wire, client: Caller, chance: Chance) {
    this.#connect = brokerId => new KafkaConnection(wire, client, brokerId, chance)
  }

  /** `purpose` tells several connections to one broker apart: a request that waits holds up those behind it. */
  to(brokerId: number, purpose = ''): KafkaConnection {
    const name = `${brokerId} ${purpose}`
    if (this.#open.get(name)?.isOpen !== true) this.#open.set(name, this.#connect(brokerId))
    return this.#open.get(name)!
  }
}
