import { readFileSync } from 'node:fs'

/** Reads a figure of a process from Linux, such as `VmRSS` of `status` (KiB) or `rchar` of `io` (bytes). */
export function numberIn(pid: number, file: 'status' | 'io', name: string): number {
  return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))![1])
}

/** Returns a function that tells the most memory, in MiB and without mapped files, that any of these processes has had since now. */
export function watchMemory(pids: () => readonly (number | undefined)[]): () => number {
  let peakKib = 0
  function look(): void {
    for (const pid of pids())
      try {
        peakKib = Math.max(peakKib, numberIn(pid!, 'status', 'RssAnon'))
      } catch {
        // It has ended.
      }
  }
  setInterval(look, 50).unref()
  return () => Math.round(peakKib / 1024)
}
