import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import type { Server, Socket } from 'node:net'
import type { Clock, Timer } from '../shared/io/clock.ts'
import type { Network } from './network.ts'

const lives = new AsyncLocalStorage<Life>()

/**
 * One life of a node that shares this process with others. When the node is killed, its sockets close as the kernel closes those of a killed
 * process, its timers are gone, and work that is still under way reaches nobody.
 *
 * Sockets belong to the life whose work opened them: Node reports each new one within that work.
 */
export class Life {
  readonly #node: string
  readonly #network: Network
  readonly #sockets = new Set<Pick<Socket, 'destroy'>>()
  readonly #servers = new Set<Pick<Server, 'close'>>()
  readonly #timers = new Set<Timer>()
  /** Callbacks that fell due while the node was paused. Null: it is not paused. */
  #held: (() => unknown)[] | null = null
  #isOver = false

  /** `node`: the name of the node. */
  constructor(node: string, network: Network) {
    this.#node = node
    this.#network = network
  }

  /** Runs `work` in this life. Sockets and servers that it opens, now or later, belong to this life. */
  run<T>(work: () => T): T {
    return lives.run(this, work)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  end(): void {
    this.#isOver = true
    for (const timer of this.#timers) timer.cancel()
    for (const server of this.#servers) server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Pauses the node: nothing falls due until it goes on. */
  pause(): void {
    this.#held ??= []
  }

  resume(): void {
    const held = this.#held ?? []
    this.#held = null
    for (const callback of held) this.run(callback)
  }

  /** Returns a clock whose timers end with this life. */
  bound(clock: Clock): Clock {
    return {
      monotonic: clock.monotonic,
      epoch: clock.epoch,
      timer: (delayMs, callback) => this.#timer(clock, delayMs, callback),
      afterPending: callback =>
        clock.afterPending(() => {
          if (!this.#isOver) callback()
        }),
    }
  }

  #timer(clock: Clock, delayMs: number, callback: () => unknown): Timer {
    if (this.#isOver) return { cancel: () => {} }

    let isCancelled = false
    const timer = clock.timer(delayMs, () => {
      this.#timers.delete(timer)
      // A test that makes the clock leap runs this callback outside of the life.
      if (this.#held === null) return this.run(callback)
      return this.#held.push(() => (isCancelled || this.#isOver ? null : callback()))
    })
    this.#timers.add(timer)

    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
        this.#timers.delete(timer)
      },
    }
  }

  opened(socket: Socket, isAccepted: boolean): void {
    if (this.#isOver) return void socket.destroy()
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    this.#network.add({ node: this.#node, socket, isAccepted })
  }

  listens(server: Server): void {
    this.#servers.add(server)
    server.once('close', () => this.#servers.delete(server))
  }
}

type Opened = { readonly socket: Socket }
subscribe('net.client.socket', message => lives.getStore()?.opened((message as Opened).socket, false))
subscribe('net.server.socket', message => lives.getStore()?.opened((message as Opened).socket, true))
subscribe('tracing:net.server.listen:asyncEnd', message =>
  lives.getStore()?.listens((message as { server: Server }).server),
)
