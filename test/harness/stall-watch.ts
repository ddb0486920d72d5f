import { appendFileSync } from 'node:fs'

/**
 * Loaded into a node by NODE_OPTIONS. Writes to the file STALLS how much processor time each long turn of the event loop took, in
 * ms. It measures processor time because any turn may last long on a shared machine.
 */
const file = process.env.STALLS
const STALL_MIN_MS = 5

function used(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

let last = used()
if (file !== undefined) {
  setInterval(() => {
    const now = used()
    if (now - last > STALL_MIN_MS) appendFileSync(file, `${now - last}\n`)
    last = used()
  }, 1).unref()
}
