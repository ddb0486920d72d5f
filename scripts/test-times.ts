// What each test file costs. Processor time, since files run side by side and the time on the clock tells more about the others.

import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { isQuick } from './ci/parts.ts'

/** `file` is null for what no one file has caused, such as the loading of those that share a process. */
type FileTime = { readonly file: string | null; readonly cpuSeconds: number; readonly seconds: number }

/** Linux counts in hundredths of a second. */
const TICKS = 100

/**
 * The seconds of each long file, in a run with others. They order a suite, and size the share of the gate. Other files are
 * there with their processor time, if that is a second or more: it says which of them `npm test` has room for.
 */
const KEPT = join(import.meta.dirname, '..', 'test', 'seconds.json')

export function keptSeconds(): Record<string, number> {
  return JSON.parse(readFileSync(KEPT, 'utf8'))
}

/** A long file that starts late would run alone in the end. A new file may be long. */
export function longestFirst(files: readonly string[]): string[] {
  const kept = keptSeconds()
  const secondsOf = (file: string): number => kept[file] ?? Number.MAX_SAFE_INTEGER
  return files.toSorted((a, b) => secondsOf(b) - secondsOf(a))
}

/** Has the test processes that start from now on note their times, if they are to be printed or kept when this process ends. */
export function watchTimes(): void {
  const { DMQ_TEST_SLOWEST: count, DMQ_TEST_KEEP_SECONDS: keeps } = process.env
  if (count === undefined && keeps === undefined) return
  const folder = mkdtempSync(join(tmpdir(), 'dmq-times-'))
  const notes = join(folder, 'times')
  writeFileSync(notes, '')
  process.env.DMQ_TEST_TIMES = notes
  process.once('exit', () => {
    const lines = readFileSync(notes, 'utf8').split('\n').slice(0, -1)
    const times: FileTime[] = lines.map(line => JSON.parse(line))
    rmSync(folder, { recursive: true })
    if (count !== undefined && times.length > 1) console.log(tableOf(times, Number(count)))
    if (keeps !== undefined) keepSeconds(times)
  })
}

function keepSeconds(times: readonly FileTime[]): void {
  const all = keptSeconds()
  for (const { file, seconds, cpuSeconds } of times) {
    if (file === null) continue
    if (!isQuick(file)) all[file] = Math.ceil(seconds)
    else if (cpuSeconds >= 1) all[file] = Math.round(cpuSeconds)
    else delete all[file]
  }
  const files = Object.keys(all).filter(existsSync).sort()
  writeFileSync(KEPT, `${JSON.stringify(all, files, 2)}\n`)
}

let notes: string | undefined
let noted = { cpuSeconds: 0, seconds: 0 }

/** Notes the times of this test process when it ends, as far as {@link noteTimes} has not. */
export function noteTimesAtExit(): void {
  notes = process.env.DMQ_TEST_TIMES
  // Processes that a test starts are counted with it.
  delete process.env.DMQ_TEST_TIMES
  process.once('exit', () => noteTimes(noted.seconds === 0 ? relative('.', process.argv[1]!) : null))
}

/** Notes the times since the last note. */
export function noteTimes(file: string | null): void {
  if (notes === undefined) return
  const last = noted
  noted = { cpuSeconds: cpuSeconds(), seconds: process.uptime() }
  const time: FileTime = {
    file,
    cpuSeconds: noted.cpuSeconds - last.cpuSeconds,
    seconds: noted.seconds - last.seconds,
  }
  appendFileSync(notes, `${JSON.stringify(time)}\n`)
}

/** On Linux this includes the children that have ended. */
function cpuSeconds(): number {
  if (process.platform !== 'linux') return (process.cpuUsage().user + process.cpuUsage().system) / 1e6
  const afterName = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)!.split(' ')
  return afterName.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS
}

function tableOf(times: readonly FileTime[], count: number): string {
  const files = times.filter(({ file }) => file !== null)
  const slowest = files.toSorted((a, b) => b.cpuSeconds - a.cpuSeconds).slice(0, count)
  const total = times.reduce((sum, time) => sum + time.cpuSeconds, 0)
  const cell = (seconds: number): string => seconds.toFixed(1).padStart(8)
  return [
    '\n   CPU s  wall s  slowest files',
    ...slowest.map(time => `${cell(time.cpuSeconds)}${cell(time.seconds)}  ${time.file}`),
    `${cell(total)}          all ${files.length} files`,
  ].join('\n')
}
