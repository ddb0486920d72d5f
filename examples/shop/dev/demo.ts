// npm start: runs the shop on a new database and a new cluster until Ctrl-C, and prints what its partners get.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { startPartners } from './partners.ts'
import { MAIN, startScratch } from './scratch.ts'

const stopping = new AbortController()
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => stopping.abort())

await using stack = new AsyncDisposableStack()
const { cluster, env } = await startScratch(stack)
console.log(`the console of DMQ is at ${cluster.restUrl}/console/`)

const seen = new Set<string>()
const partners = stack.use(
  await startPartners(({ partner, id, body }) => {
    // The first call for each label fails, to show that the retry does not ask for the invoice again.
    const status = partner === 'label' && !seen.has(id) ? 503 : 200
    seen.add(id)
    console.log(`${partner} ${status} ${JSON.stringify(body)}`)
    return status
  }),
)

if (!stopping.signal.aborted) {
  const shop = spawn(process.execPath, [MAIN], {
    env: { ...env, PARTNERS_URL: partners.url },
    stdio: 'inherit',
  })
  stopping.signal.addEventListener('abort', () => shop.kill())
  await once(shop, 'exit')
  process.exitCode = shop.exitCode ?? 1
}
