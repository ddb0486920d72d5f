import { counted } from 'dmq-wire/base/counted'
import { lineOf } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import { reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { BodyOf, Sendable } from 'dmq-wire/rest/route'
import { type Clock, type Timer, within } from '../../shared/io/clock.ts'
import type { HttpSender } from '../../shared/io/http-client.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { AUDIT_EVENTS_AT_ONCE } from '../../shared/protocol/rest/audit-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Audit } from '../../shared/security/audit.ts'
import { AUDIT_TOPIC } from '../../shared/security/audit-event.ts'
import type { Log } from '../log/logger.ts'
import type { SavedAuditEvents } from './saved-audit-events.ts'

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
  readonly saved: SavedAuditEvents
  readonly http: HttpSender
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
  /** So many events at the front of the queue may be from the file. */
  #savedLeft = 0
  #hasStarted = false
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
    parts.audit.onEvent = () => this.#shipLater()
    this.#restoreSaved()
  }

  /** To be called when the metadata has changed. A start without a stop before it marks a gap: the node has crashed with its last events. */
  metadataChanged(): void {
    if (this.#savedLeft > 0) this.#shipLater()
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
      this.#noteStored(events.length)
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
    const { audit, clock } = this.#parts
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
  }

  /**
   * Saves the events that are not stored, for the next start. When all nodes stop at once, none can store its last ones. To be
   * called when the node serves nobody any more.
   */
  saveUnsent(): void {
    const { audit, saved, log } = this.#parts
    audit.flush()
    // A request that is still under way must not remove the file.
    this.#savedLeft = 0
    const events = audit.queue.takeAll()
    const waiting = events.length
    if (waiting === 0) return
    try {
      saved.write(events)
      log(
        'info',
        'audit.saved',
        `saved ${counted(waiting, 'audit event')} in ${saved.path}, to store at the next start`,
        { waiting },
      )
    } catch (error) {
      const text = `${waiting} audit events are lost: the node stops before they could be stored, and cannot write ${saved.path}: ${lineOf(error)}`
      log('error', 'audit.unstored', text, { waiting })
    }
  }

  #restoreSaved(): void {
    const { audit, saved, log } = this.#parts
    try {
      for (const event of saved.read()) audit.queue.addEvent(event)
      this.#savedLeft = audit.queue.size
    } catch (error) {
      const text = `the audit events of the last stop cannot be read from ${saved.path}: ${lineOf(error)}. The node goes on without them; repair or delete the file`
      log('error', 'audit.unstored', text)
    }
  }

  /** The file stays until its events are stored, so that a crash before that loses none of them. */
  #noteStored(count: number): void {
    if (this.#savedLeft === 0) return
    const { audit, saved, log } = this.#parts
    this.#savedLeft = Math.max(0, Math.min(this.#savedLeft - count, audit.queue.size))
    try {
      if (this.#savedLeft === 0) saved.remove()
    } catch (error) {
      log(
        'info',
        'audit.saved',
        `cannot delete ${saved.path}: ${lineOf(error)}. The next start stores its events once more`,
      )
    }
  }
}
