// How long until the console shows something, and what does it cost a node? npm run bench -- console [--topics N,...]
//
// A browser with an empty cache opens a metadata node that is not the controller. Every topic has a record. Then ten browsers keep the first
// page and the list of topics open, while the node's processor time and its longest turn of the event loop are measured. At last, one
// browser shows how soon an open page follows what happens. Needs chromium.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Browser } from 'playwright-core'
import { bundleProgram, writeConsole } from '../scripts/bundle.ts'
import { table } from '../src/clients/cli/table.ts'
import type { Cluster } from '../test/harness/cluster.ts'
import { launch, Visit } from '../test/harness/console/browser.ts'
import { produce } from '../test/harness/console/scene.ts'
import { ask } from '../test/harness/http.ts'
import { createTopic, startKafkaCluster } from '../test/harness/kafka-cluster.ts'
import type { NodeProcess } from '../test/harness/node-process.ts'
import { liveTimes } from './lib/console-live.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { cellOf } from './lib/rows.ts'

const { topics, rounds, seconds } = benchOptions(
  'console',
  'How long until the console shows something, and what does it cost a node?',
  {
    topics: [[100, 10_000], 'numbers of topics'],
    rounds: [5, 'loads of each page; the median counts'],
    seconds: [30, 'for which the processor time is measured'],
  },
)
const CONSOLES = 10
const AT_ONCE = 50

async function fill(cluster: Cluster, count: number): Promise<void> {
  const { url } = await cluster.controller()
  const names = Array.from({ length: count }, (_, i) => `topic-${i}`)
  const create = (topicName: string) =>
    ask('POST', `${url}/api/v1/metadata/topics`, { topicName, numPartitions: 1, replicationFactor: 3 })
  for (let i = 0; i < count; i += AT_ONCE) await Promise.all(names.slice(i, i + AT_ONCE).map(create))
  await createTopic(cluster, 'last')
  for (let i = 0; i < count; i += 10)
    await Promise.all(names.slice(i, i + 10).map(name => produce(cluster, name, [{ value: name }])))
}

/** Returns the milliseconds from the start of the navigation until the element is there. */
async function shownAfter(browser: Browser, address: string, selector: string): Promise<number> {
  await using context = await browser.newContext()
  const page = await context.newPage()
  await page.addInitScript(
    `window.shown = new Promise(resolve => new MutationObserver(() => document.querySelector('${selector}') && resolve(performance.now())).observe(document, { childList: true, subtree: true }))`,
  )
  await page.goto(address)
  return await page.evaluate<number>('window.shown')
}

/** Returns the percent of a core that each node takes. */
async function loadOf(nodes: readonly NodeProcess[]): Promise<number[]> {
  const before = nodes.map(({ pid }) => cpuSeconds(pid))
  await sleep(1_000 * seconds)
  return nodes.map(({ pid }, i) => (100 * (cpuSeconds(pid) - before[i]!)) / seconds)
}

async function measure(browser: Browser, count: number): Promise<Record<string, number | null>> {
  await using cluster = await startKafkaCluster(3, [], 3)
  await fill(cluster, count)
  const controller = await cluster.controller()
  const node = cluster.metadata.find(one => one !== controller)!
  const watched = [node, controller, cluster.storage[0]!]
  const [idle, idleController, idleStorage] = await loadOf(watched)

  const times = { bare: [] as number[], verdict: [] as number[], list: [] as number[] }
  for (let round = 0; round < rounds; round++) {
    times.bare.push(await shownAfter(browser, `${node.url}/console/`, 'body'))
    times.verdict.push(await shownAfter(browser, `${node.url}/console/`, '.verdict'))
    times.list.push(
      await shownAfter(browser, `${node.url}/console/#/topics?sort=bytes&descending=true`, 'tbody tr'),
    )
  }

  const visits: Visit[] = []
  for (let i = 0; i < CONSOLES; i++)
    visits.push(await Visit.open(browser, node.url, i % 2 === 0 ? '' : 'topics?sort=bytes'))
  const [busy, busyController, busyStorage] = await loadOf(watched)

  // To watch the turns costs processor time, so it has a run of its own.
  const stalls = join(cluster.home, 'stalls')
  await node.end('SIGTERM')
  Object.assign(process.env, {
    STALLS: stalls,
    NODE_OPTIONS: `--import=${import.meta.resolve('../test/harness/stall-watch.ts')}`,
  })
  node.start()
  delete process.env.NODE_OPTIONS
  await cluster.ready()
  writeFileSync(stalls, '')
  await sleep(1_000 * seconds)
  const longest = Math.max(...readFileSync(stalls, 'utf8').split('\n').map(Number))
  for (const visit of visits) await visit[Symbol.asyncDispose]()

  return {
    'an empty page, ms': cellOf(times.bare),
    'the verdict, ms': cellOf(times.verdict),
    'topics by size, ms': cellOf(times.list),
    'the node: % of a core, idle': cellOf([idle!]),
    'the node: with ten consoles': cellOf([busy!]),
    'the controller: idle': cellOf([idleController!]),
    'the controller: with ten consoles': cellOf([busyController!]),
    'a storage node: idle': cellOf([idleStorage!]),
    'a storage node: with ten consoles': cellOf([busyStorage!]),
    'longest turn of the node, ms (0: under 5)': cellOf([longest]),
    ...(await liveTimes(browser, cluster, node, rounds)),
  }
}

console.log(machineLine())
await Promise.all([bundleProgram(), writeConsole()])
process.env.DMQ_COMPILED = '1'
await using browser = await launch()
const columns: Record<string, number | null>[] = []
for (const count of topics) columns.push(await measure(browser, count))
const rows = Object.keys(columns[0]!).map(name => [name, ...columns.map(column => column[name]!)])
console.log(`\n${table(['topics', ...topics.map(String)], rows)}`)
