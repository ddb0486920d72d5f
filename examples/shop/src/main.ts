// node src/main.ts [ROLE...]: runs these roles, or all, until SIGINT or SIGTERM. Each role may run in many processes.

import { runApi } from './api.ts'
import { database } from './database.ts'
import { dmq } from './queues.ts'
import { runRelay } from './relay.ts'
import { runSales } from './sales.ts'
import { tracerProvider } from './tracing.ts'
import { runWorker } from './worker.ts'

const ROLES = new Map(Object.entries({ api: runApi, relay: runRelay, worker: runWorker, sales: runSales }))

const names = process.argv.length > 2 ? process.argv.slice(2) : [...ROLES.keys()]
const roles = names.map(name => {
  const run = ROLES.get(name)
  if (run === undefined)
    throw new Error(`there is no role ${name}; expected some of: ${[...ROLES.keys()].join(' ')}`)
  return run
})

const stopping = new AbortController()
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => stopping.abort())

await Promise.all(roles.map(run => run(stopping.signal)))
await Promise.all([dmq.close(), database.end(), tracerProvider.shutdown()])
