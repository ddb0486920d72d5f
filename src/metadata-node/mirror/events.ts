/** Events of the mirror for its log; `server/` gives each a line. Addresses come without passwords. */
export type MirrorEvents = {
  /** The mirror follows the image, from this version on. */
  following(event: { address: string; version: number }): void
  /** A transaction went through: the tables are as the image was at `version`. */
  written(event: { fromVersion: number; version: number; rows: number; ms: number }): void
  /** The database does not answer, or answers with an error. Reported once for each outage. */
  failed(event: { address: string; reason: string }): void
  recovered(event: { address: string; version: number }): void
  /** A later controller has written already. */
  deposed(event: { address: string; reason: string }): void
  /** The tables are not ours to overwrite; told once per reason. */
  refused(event: { address: string; reason: string }): void
}
