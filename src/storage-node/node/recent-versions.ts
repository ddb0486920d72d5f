const KEPT = 1_000

/** When this node had the newest versions of the metadata, for the replay of a failover. */
export class RecentVersions {
  readonly versions: { version: number; time: number }[] = []

  note(version: number, time: number): void {
    if (version === this.versions.at(-1)?.version) return
    this.versions.push({ version, time: Math.round(time) })
    if (this.versions.length > KEPT) this.versions.splice(0, KEPT / 2)
  }
}
