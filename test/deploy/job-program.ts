// An application with queues, which runs on a machine. It takes the library from the `dmq` that is installed there when it starts.
// Each line that it reads is a call, as `ForeignClient` writes them. It prints a line for each send and for each run of a job.

import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'

const INSTALLED = '/usr/local/lib/node_modules/dmq'
/** Leaves the nodes some processor time, and keeps a refused sender from spinning. */
const BETWEEN_SENDS_MS = 25

const [urls, login] = process.argv.slice(2) as [string, string]
const { username, password, ca } = JSON.parse(login)
const { connect } = await import(`${INSTALLED}/dist/queue/index.js`)
const { version } = JSON.parse(readFileSync(`${INSTALLED}/package.json`, 'utf8'))
const dmq = connect({ urls, user: username, password, tls: { ca: readFileSync(ca) } })

const print = (line: object): void => console.log(JSON.stringify(line))
const senders = new Map<string, Promise<void>>()

async function keepSending(queue: string): Promise<void> {
  for (let n = 0; ; n++) {
    const job = `${queue} ${version} ${n}`
    try {
      await dmq.queue(queue).send(job, n % 5 === 0 ? { delayMs: 5_000 } : { key: `${n % 7}` })
      print({ outcome: 'stored', job })
    } catch (error: any) {
      print({ outcome: error.mayBeStored ? 'unknown' : 'refused', job, message: error.message })
    }
    await pause(BETWEEN_SENDS_MS)
    if (!senders.has(queue)) return
  }
}

const calls: Record<string, (queue: string) => unknown> = {
  version: () => version,
  send: queue => void senders.set(queue, keepSending(queue)),
  stopSending: queue => {
    const sender = senders.get(queue)
    senders.delete(queue)
    return sender
  },
  work: queue => {
    const run = ({ value }: { value: string }): void => print({ outcome: 'ran', job: value })
    dmq.queue(queue).work(run, { concurrency: 8 })
  },
  close: () => dmq.close(),
}

for await (const line of createInterface({ input: process.stdin })) {
  const { do: call, queue } = JSON.parse(line)
  print({ result: (await calls[call]!(queue)) ?? null })
}
