/** Lateness of a broker whose heartbeats are late, and that is not fenced yet. All values are milliseconds. */
export type Lateness = {
  /** Time since the broker's last sign of life; null: none has come since this controller took over. */
  readonly heardAgeMs: number | null
  /** Time that the session has gone without a sign of life. The broker is fenced when it reaches the timeout. */
  readonly silentMs: number
  readonly sessionTimeoutMs: number
}

/** Says why the broker is UNREACHABLE, and what comes next. */
export function latenessText({ heardAgeMs, silentMs, sessionTimeoutMs }: Lateness): string {
  const silence =
    heardAgeMs === null
      ? `nothing was heard of it in the ${Math.round(silentMs)} ms since this controller took over`
      : `no heartbeat for ${Math.round(heardAgeMs)} ms`
  const left = Math.max(0, Math.round(sessionTimeoutMs - silentMs))
  return `${silence}; OFFLINE in ${left} ms if none comes`
}

/** Time that the broker has been UNREACHABLE. */
export function lateForMs({ silentMs, sessionTimeoutMs }: Lateness): number {
  return silentMs - sessionTimeoutMs / 2
}
