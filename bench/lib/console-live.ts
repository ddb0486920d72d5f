import { setTimeout as sleep } from 'node:timers/promises'
import type { Browser } from 'playwright-core'
import type { Cluster } from '../../test/harness/cluster.ts'
import { Visit } from '../../test/harness/console/browser.ts'
import { commit, produce } from '../../test/harness/console/scene.ts'
import { createTopic } from '../../test/harness/kafka-cluster.ts'
import type { NodeProcess } from '../../test/harness/node-process.ts'
import { cellOf } from './rows.ts'

const FLOOD = { records: 500, everyMs: 100 }

/** How soon an open page follows what happens, by the heading of each row. `node` serves the page, and is not the controller. */
export async function liveTimes(
  browser: Browser,
  cluster: Cluster,
  node: NodeProcess,
  rounds: number,
): Promise<Record<string, number | null>> {
  await using visit = await Visit.open(browser, node.url)
  return {
    'a key, following 5,000 records a second, ms': cellOf(await keyTimes(visit, cluster, rounds)),
    'a write shows as lag, ms': cellOf(await lagTimes(visit, cluster, rounds)),
    'the next controller is named, ms': cellOf([await failoverTime(visit, cluster)]),
  }
}

/** Resolves with the milliseconds from the start of `act` until the page has the text. */
async function shownAfter({ page }: Visit, text: RegExp, act: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await act()
  await page.evaluate(
    `new Promise(resolve => { const look = () => ${text}.test(document.body.innerText) ? resolve() : requestAnimationFrame(look); look() })`,
  )
  return performance.now() - began
}

/** Follows 5,000 records a second, and holds the page with a key. */
async function keyTimes(visit: Visit, cluster: Cluster, rounds: number): Promise<number[]> {
  await createTopic(cluster, 'flood')
  await visit.go('topics/flood?live=true')
  let isFlooding = true
  const flood = (async () => {
    const records = Array(FLOOD.records).fill({ value: 'drop' })
    while (isFlooding) await Promise.all([produce(cluster, 'flood', records), sleep(FLOOD.everyMs)])
  })()
  const times: number[] = []
  for (let round = 0; round < rounds; round++) {
    await visit.sees(/Following; this is a sample/)
    await sleep(1_000)
    times.push(await shownAfter(visit, /Held; /, () => visit.page.keyboard.press('.')))
    await visit.page.keyboard.press('.')
  }
  isFlooding = false
  await flood
  return times
}

/** Writes a record that a group does not read, while its page is open. */
async function lagTimes(visit: Visit, cluster: Cluster, rounds: number): Promise<number[]> {
  await createTopic(cluster, 'unread')
  await commit(cluster, 'idle', 'unread', [0])
  await visit.go('groups/idle')
  await visit.rows('Offsets')
  const times: number[] = []
  for (let lag = 1; lag <= rounds; lag++) {
    // At any moment between two events of the node.
    await sleep(1_000 * Math.random())
    const write = () => produce(cluster, 'unread', [{ value: 'job' }])
    times.push(await shownAfter(visit, new RegExp(`\\s0\\s+${lag}\\s+${lag}\\s`), write))
  }
  return times
}

async function failoverTime(visit: Visit, cluster: Cluster): Promise<number> {
  await visit.go('')
  await visit.sees(/is served/, 'h1')
  const old = await cluster.controller()
  return shownAfter(visit, /is the controller of term \d+, after a pause/, () => old.end('SIGKILL'))
}
