import { readFileSync } from 'node:fs'

/** Reads a figure of a process from Linux, such as `VmRSS` of `status` (KiB) or `rchar` of `io` (bytes). */
export function numberIn(pid: number, file: 'status' | 'io', name: string): number {
  return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))![1])
}
