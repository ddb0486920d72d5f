// What each test file costs. Processor time, since files run side by side and the time on the clock tells more about the others.

import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'

/** `file` is null for what no one file has caused, such as the loading of those that share a process. */
type FileTime = { readonly file: string | null; readonly cpuSeconds: number; readonly seconds: number }

/** Linux counts in hundredths of a second. */
const TICKS = 100

/** Has the test processes that start from now on note their times, if they are to be printed when this process ends. */
export function watchTimes(): void {
  const count = process.env.DMQ_TEST_SLOWEST
  if (count === undefined) return
  const folder = mkdtempSync(join(tmpdir(), 'dmq-times-'))
  const notes = join(folder, 'times')
  writeFileSync(notes, '')
  process.env.DMQ_TEST_TIMES = notes
  process.once('exit', () => {
    const lines = readFileSync(notes, 'utf8').split('\n').slice(0, -1)
    const times: FileTime[] = lines.map(line => JSON.parse(line))
    rmSync(folder, { recursive: true })
    if (times.length > 1) console.log(tableOf(times, Number(count)))
  })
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
