import { messageOf } from 'dmq-wire/base/errors'
import { timeText } from 'dmq-wire/base/time-text'
import type { Certificates } from 'dmq-wire/io/tls/certificates'
import type { Clock, Timer } from '../../shared/io/clock.ts'
import type { Log } from '../log/logger.ts'

const LOOK_MS = 2_000
const DAY_MS = 24 * 3_600_000
/** From this time before a certificate expires, the node warns. */
export const EXPIRES_SOON_MS = 30 * DAY_MS

/** Reads the files of certificates again when they change, and says when one is about to expire. */
export class CertificateWatch {
  readonly #all = new Map<string, Certificates>()
  readonly #clock: Clock
  readonly #log: Log
  /** The last fault of each. It is told when it is seen a second time: the files of a pair are not replaced at one moment. */
  readonly #faults = new Map<string, { readonly text: string; looks: number }>()
  #timer: Timer | null = null
  #warnedAt = Number.NEGATIVE_INFINITY
  #expiryTold: number | null = null

  constructor(clock: Clock, log: Log) {
    this.#clock = clock
    this.#log = log
  }

  /** `name`: what they are for, as the metrics call it. */
  add(name: 'node' | 'kafka', certificates: Certificates): Certificates {
    this.#all.set(name, certificates)
    this.check()
    return certificates
  }

  /** Returns when each expires, in epoch milliseconds. */
  get expiries(): [name: string, expiresAt: number][] {
    return Array.from(this.#all, ([name, { current }]) => [name, current.expiresAt])
  }

  /** When the first expires; null: none does soon. */
  get expiresSoonAt(): number | null {
    const first = Math.min(...this.expiries.map(([, expiresAt]) => expiresAt))
    return first - this.#clock.epoch() < EXPIRES_SOON_MS ? first : null
  }

  /** Number of those whose files are bad now. */
  get faults(): number {
    return this.#faults.size
  }

  check(): void {
    this.stop()
    if (this.#all.size === 0) return
    for (const [name, certificates] of this.#all) this.#reload(name, certificates)
    const expiresAt = this.expiresSoonAt
    if (expiresAt !== null && this.#clock.monotonic() - this.#warnedAt > DAY_MS) {
      this.#warnedAt = this.#clock.monotonic()
      this.#log(
        'warn',
        'certificate.expires',
        `a certificate of this node is good until ${timeText(expiresAt)}. Renew it: dmq cert renew, or at your PKI`,
        { expiresAt },
      )
    }
    if (expiresAt !== null && expiresAt <= this.#clock.epoch() && expiresAt !== this.#expiryTold) {
      this.#expiryTold = expiresAt
      this.#log(
        'error',
        'certificate.expired',
        `a certificate of this node has expired at ${timeText(expiresAt)}, so clients and nodes refuse new connections to it. Renew it: dmq cert renew, or at your PKI`,
        { expiresAt },
      )
    }
    this.#timer = this.#clock.timer(LOOK_MS, () => this.check())
  }

  #reload(name: string, certificates: Certificates): void {
    try {
      const isNew = certificates.reload()
      const { expiresAt } = certificates.current
      this.#faults.delete(name)
      if (isNew)
        this.#log(
          'info',
          'certificate.reloaded',
          `new certificates are in force, good until ${timeText(expiresAt)}`,
          { name, expiresAt },
        )
    } catch (error) {
      const text = messageOf(error)
      const before = this.#faults.get(name)
      const fault = before?.text === text ? before : { text, looks: 0 }
      this.#faults.set(name, fault)
      if (++fault.looks === 2)
        this.#log('error', 'certificate.reloaded', `the certificates stay as they were: ${text}`, { name })
    }
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
