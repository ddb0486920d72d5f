import { lineOf } from '../../shared/base/errors.ts'
import { httpUrl } from '../../shared/base/node-address.ts'
import { type Clock, type Timer, within } from '../../shared/io/clock.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { AUDIT_EVENTS_AT_ONCE } from '../../shared/protocol/rest/audit-schemas.ts'
import { callNode } from '../../shared/protocol/rest/call.ts'
import { reasonOf } from '../../shared/protocol/rest/request-failed.ts'
import type { BodyOf, Sendable } from '../../shared/protocol/rest/route.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Audit } from '../../shared/security/audit.ts'
import { AUDIT_TOPIC } from '../../shared/security/audit-event.ts'
import type { Log } from '../log/logger.ts'

/** Events gather for so long, so that they share a sync. */
const EVERY_MS = 250
const REQUEST_MS = 10_000
/** Elections and restarts take less. */
const LOUD_AFTER_MS = 30_000
const LOUD_EVERY_MS = 60_000
const AT_STOP_MS = 1_000

type Parts = {
  readonly audit: Audit
  readonly image: () => Image
  readonly http: HttpClient
  readonly clock: Clock
  readonly log: Log
}

/** Brings the audit events of this node to the leader of the audit log. Nobody who is served waits for that. */
export class AuditShipper {
  readonly #parts: Parts
  #timer: Timer | null = null
  #shipping: Promise<void> = Promise.resolve()
  #failingSince: number | null = null
  #loudAt = Number.NEGATIVE_INFINITY
  #tries = 0
  #hasStarted = false
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
    parts.audit.onEvent = () => this.#shipLater()
  }

  /** To be called when the metadata has changed. A start without a stop before it marks a gap: the node has crashed with its last events. */
  metadataChanged(): void {
    if (this.#hasStarted || !this.#parts.audit.isStored) return
    this.#hasStarted = true
    this.#parts.audit.ofNode('started')
  }

  #shipLater(): void {
    if (this.#isStopped) return
    this.#timer ??= this.#parts.clock.timer(EVERY_MS, () => {
      this.#shipping = this.#ship().then(() => {
        this.#timer = null
        if (this.#parts.audit.queue.size > 0) this.#shipLater()
      })
    })
  }

  async #ship(): Promise<void> {
    const { audit, clock, log } = this.#parts
    while (audit.queue.size > 0) {
      const { events, stored } = audit.queue.next(AUDIT_EVENTS_AT_ONCE)
      const fault = await this.#send({ events }).catch(lineOf)
      if (fault !== null) return this.#failed(fault)
      stored()
      if (this.#failingSince !== null && this.#loudAt > this.#failingSince)
        log(
          'info',
          'audit.unstored',
          `audit events are stored again, after ${Math.round((clock.monotonic() - this.#failingSince) / 1_000)} s`,
        )
      this.#failingSince = null
      if (events.length < AUDIT_EVENTS_AT_ONCE) return
    }
  }

  /** Returns why the events are not stored; null: they are. */
  async #send(body: Sendable<BodyOf<typeof routes.storeAuditEvents>>): Promise<string | null> {
    const image = this.#parts.image()
    const row = image.topic(AUDIT_TOPIC)?.rows[0]
    // Any storage node creates the topic when it is asked.
    const active = image.brokers().filter(({ brokerId }) => image.isActive(brokerId))
    const brokerId =
      row === undefined ? active[this.#tries++ % active.length]?.brokerId : image.partition(row).leader
    if (brokerId == null) return `${AUDIT_TOPIC} has no leader`
    const { host, port } = image.broker(brokerId)!
    const node = { http: this.#parts.http, url: httpUrl(host, port), timeoutMs: REQUEST_MS }
    return callNode(node, routes.storeAuditEvents, { body }).then(() => null, reasonOf)
  }

  #failed(fault: string): void {
    const { audit, clock, log } = this.#parts
    const now = clock.monotonic()
    this.#failingSince ??= now
    if (now - this.#failingSince < LOUD_AFTER_MS || now - this.#loudAt < LOUD_EVERY_MS) return
    this.#loudAt = now
    const { size: waiting, dropped } = audit.queue
    const text = `audit events cannot be stored: ${fault}. ${waiting} wait in memory, and ${dropped} were dropped. The node goes on serving; see dmq explain`
    log('error', 'audit.unstored', text, { waiting, dropped })
  }

  /** Stores what is left, if that is quickly done. */
  async stop(): Promise<void> {
    const { audit, clock, log } = this.#parts
    this.#isStopped = true
    this.#timer?.cancel()
    audit.flush()
    if (this.#hasStarted) audit.ofNode('stopping')
    if (audit.queue.size === 0) return
    await within(
      this.#shipping.then(() => this.#ship()),
      AT_STOP_MS,
      clock,
      undefined,
    )
    const waiting = audit.queue.size
    // Its own last event is no loss worth a line.
    if (waiting > 1)
      log(
        'error',
        'audit.unstored',
        `${waiting} audit events are lost: the node stops before they could be stored`,
        { waiting },
      )
  }
}
