import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { Check } from 'typebox/value'
import type { Disk } from '../../shared/io/disk.ts'
import { ModeView } from '../../shared/protocol/rest/security-schemas.ts'
import type { Mode } from '../../shared/security/mode.ts'
import { OPEN, SECURE } from '../../shared/security/mode.ts'
import type { SecurityTable } from '../../shared/security/security-table.ts'

export const MODE_FILE = 'security-mode.json'

/** What `--secure` stands for: older than any mode that was set, and newer than none. */
const BY_OPTION: Mode = { ...SECURE, since: 1 }

/** Null: the node has never seen a mode that was set. Throws {@link FatalError}. */
export function modeKeptIn(disk: Disk, folder: string): Mode | null {
  const path = join(folder, MODE_FILE)
  if (!disk.exists(path)) return null
  const text = disk.readFile(path).toString()
  try {
    const mode: unknown = JSON.parse(text)
    if (Check(ModeView, mode)) return mode
  } catch {}
  throw new FatalError(
    `${path} is damaged. Copy it from another node of the cluster; without it, this node could take the cluster for open`,
  )
}

/**
 * The security mode in force at a node: the newest that it has ever seen. It is kept in a file of its own, so that it holds from the first moment of a
 * start, and also when the metadata has gone back in time.
 */
export class KeptMode {
  readonly #disk: Disk
  readonly #folder: string
  readonly #table: () => SecurityTable
  #kept: Mode

  constructor(disk: Disk, folder: string, table: () => SecurityTable, isSecure: boolean) {
    this.#disk = disk
    this.#folder = folder
    this.#table = table
    this.#kept = modeKeptIn(disk, folder) ?? (isSecure ? BY_OPTION : OPEN)
  }

  get mode(): Mode {
    const { mode } = this.#table()
    return mode.since >= this.#kept.since ? mode : this.#kept
  }

  /** True if only `--secure` speaks for the mode. */
  get isByOption(): boolean {
    return this.mode === BY_OPTION
  }

  /** To be called when the metadata has changed. Throws what the disk throws; the next call tries again. */
  keep(): void {
    const { mode } = this
    if (mode.since === this.#kept.since) return
    this.#disk.replaceFile(join(this.#folder, MODE_FILE), Buffer.from(`${JSON.stringify(mode)}\n`))
    this.#kept = mode
  }
}
