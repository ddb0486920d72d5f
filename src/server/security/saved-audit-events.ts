import { join } from 'node:path'
import type { Disk } from '../../shared/io/disk.ts'
import type { AuditEvent } from '../../shared/security/audit-event.ts'

const FILE = 'unsent-audit-events.json'

/** The file in a node's data directory with the events that it could not store before it stopped. Methods throw the errors of the disk. */
export class SavedAuditEvents {
  readonly path: string
  readonly #disk: Disk

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.path = join(folder, FILE)
  }

  read(): AuditEvent[] {
    if (!this.#disk.exists(this.path)) return []
    const events: unknown = JSON.parse(this.#disk.readFile(this.path).toString())
    // The leader would refuse each request with such an event, and so all later events too.
    if (!Array.isArray(events) || !events.every(event => typeof event?.id === 'string'))
      throw new Error('expected a list of events, each with an id')
    return events
  }

  write(events: readonly AuditEvent[]): void {
    this.#disk.replaceFile(this.path, Buffer.from(JSON.stringify(events)))
  }

  /** Not durable: if the file comes back, its events are stored twice with the same ids. */
  remove(): void {
    if (this.#disk.exists(this.path)) this.#disk.remove(this.path)
  }
}
