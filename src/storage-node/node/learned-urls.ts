import { join } from 'node:path'
import type { Disk } from '../../shared/io/disk.ts'

export const LEARNED_URLS_FILE = 'metadata-nodes.json'

/**
 * Keeps the addresses of the metadata nodes that the controller has named, so that a storage node finds its cluster after
 * a restart although all voters of its configuration were replaced.
 *
 * They hold only under the configuration with which they were learned. A copy of the disk that starts under other names
 * would otherwise call the voters of its original.
 */
export class LearnedUrls {
  readonly #disk: Disk
  readonly #path: string
  readonly #configured: readonly string[]
  #saved: readonly string[] = []

  /** `configured`: the address of this node, and those of the metadata nodes. */
  constructor(disk: Disk, folder: string, configured: readonly string[]) {
    this.#disk = disk
    this.#path = join(folder, LEARNED_URLS_FILE)
    this.#configured = configured
  }

  load(): readonly string[] {
    try {
      const { configured, learned } = JSON.parse(this.#disk.readFile(this.#path).toString()) as Record<
        string,
        string[]
      >
      if (configured!.join() === this.#configured.join()) this.#saved = learned!.map(String)
    } catch {
      // Without the file, the configuration is all that is known.
    }
    return this.#saved
  }

  save(urls: readonly string[]): void {
    const learned = urls.filter(url => !this.#configured.includes(url))
    if (learned.join() === this.#saved.join()) return
    try {
      this.#disk.replaceFile(
        this.#path,
        Buffer.from(`${JSON.stringify({ configured: this.#configured, learned })}\n`),
      )
      this.#saved = learned
    } catch {
      // The disk may be full. The next heartbeat tries again.
    }
  }
}
