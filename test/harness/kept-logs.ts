import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'

/** Adds to the log of a server, in the folder that the runner of a suite keeps if the test fails. */
export function keepLog(server: string, text: string | Buffer): void {
  const folder = process.env.DMQ_TEST_LOGS
  if (folder === undefined) return
  mkdirSync(folder, { recursive: true })
  appendFileSync(join(folder, `${server.replaceAll(/\W+/g, '-')}.log`), text)
}
