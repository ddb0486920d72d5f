import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, before, beforeEach, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import type { Cluster } from '../harness/cluster.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { commit, produce } from '../harness/console/scene.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

/** Each page, and a text that shows when it is whole. */
const PAGES = {
  '': /Metadata 1[\s\S]*topic alone created/,
  topics: /orders/,
  'topics/orders': /hello/,
  'topics/orders?record=0:0': /Download value/,
  'topics/alone/partitions': /In sync/,
  'topics/orders/groups': /billing/,
  'topics/orders/settings': /retention\.ms/,
  'topics/orders/history': /topic orders created/,
  groups: /billing/,
  'groups/billing': /orders-0/,
  brokers: /Holds/,
  'brokers/103': /Kafka clients/,
  quorum: /Replay/,
  'timeline?by=topics&from=5': /From version 5[\s\S]*broker 10\d: /,
  'timeline/replay': /now, at version/,
  access: /no user yet/,
  'access?tab=roles': /viewer/,
  nowhere: /No such page/,
}

describe('the console shows a cluster', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: Cluster
  let follower: NodeProcess

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), startKafkaCluster(3, [], 3)])
    await createTopic(cluster, 'orders', { numPartitions: 3, replicationFactor: 3 })
    await createTopic(cluster, 'alone', { assignments: [[103], [103], [101]] })
    await produce(cluster, 'orders', [{ key: 'o-1', value: 'hello', partition: 0 }])
    await produce(cluster, 'alone', [{ value: 'still here', partition: 2 }])
    await commit(cluster, 'billing', 'orders', [1, 0, 0])
    const controller = await cluster.controller()
    follower = cluster.metadata.find(node => node !== controller)!
  })
  beforeEach(() => {
    for (const node of cluster.all) if (!node.running) node.start()
    return cluster.ready()
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  async function tour(visit: Visit, places: readonly string[]): Promise<void> {
    for (const place of places) {
      await visit.go(place)
      await visit.sees(PAGES[place as keyof typeof PAGES], 'main')
      await visit.isAccessible()
    }
  }

  test('a healthy cluster has its verdict within 100 kB, and no colour', async () => {
    await using visit = await Visit.open(browser, follower.url)
    await visit.sees(/^Everything is served\s*$/, 'h1')
    const files = await visit.page.evaluate<[string, number][]>(
      `performance.getEntries().filter(one => one.transferSize > 0).map(one => [one.name, one.transferSize])`,
    )
    assert.ok(files.some(([name]) => name.endsWith('.js')))
    assert.ok(files.reduce((sum, [, bytes]) => sum + bytes, 0) < 100_000, JSON.stringify(files))

    const nodes = await visit.rows('Nodes', rows =>
      rows.every(([, state]) => ['up', 'online'].includes(state!)),
    )
    assert.equal(nodes.length, 6)
    await visit.sees(/Kafka clients: \S+:\d+,\S+:\d+,\S+:\d+/, '.verdict')
    const colours = await visit.page.evaluate<string[]>(
      `[...document.querySelectorAll('*')].map(one => getComputedStyle(one)).flatMap(style => [style.color, style.backgroundColor, style.borderLeftColor])`,
    )
    assert.deepEqual(
      colours.filter(colour => !/^rgba?\((\d+), \1, \1\b/.test(colour)),
      [],
    )
    const needed =
      'The cluster cannot do without the servers of broker 101, broker 103. Without broker 101, 1 partition would have no leader (alone-2).'
    const advice = '1 topic could have more replicas: alone. To give each 3: dmq topic raise-replicas'
    await visit.sees(
      /Can a server be lost\?\s+The cluster cannot do without the servers of broker 101, broker 103/,
      'main',
    )
    await until(
      'dmq explain says the same',
      async () => (await cluster.dmq('explain')) === `Everything is served.\n\n${needed}\n${advice}\n`,
    )
  })

  test('axe finds nothing on any page, light or dark, and each fits a phone', async () => {
    await using visit = await Visit.open(browser, follower.url)
    await tour(visit, Object.keys(PAGES))
    for (const key of ['/', '?']) {
      await visit.page.keyboard.press(key)
      await visit.sees(/orders|Colours/, 'dialog')
      await visit.isAccessible()
      await visit.page.keyboard.press('Escape')
    }
  })

  test('the tenth tab loads, and all stay live when the tab with the stream is closed', async () => {
    await using visit = await Visit.open(browser, follower.url, 'topics')
    const tabs = []
    for (let i = 0; i < 10; i++) {
      const tab = await visit.page.context().newPage()
      const streamed = i === 0 ? visit.sees(/orders/) : null
      await tab.goto(`${follower.url}/console/#/topics`)
      await Promise.all([streamed, tab.getByRole('link', { name: 'orders' }).waitFor()])
      tabs.push(tab)
    }
    for (const topic of ['late', 'later']) {
      await createTopic(cluster, topic)
      for (const tab of tabs) await tab.getByRole('link', { name: topic, exact: true }).waitFor()
      await visit.page.close()
      await Promise.all(tabs.splice(0, 8).map(tab => tab.close()))
    }
  })

  test('everything works behind a path prefix, and asks no other host', async () => {
    const outside: string[] = []
    const proxy = createServer((asked, answer) => {
      if (!asked.url!.startsWith('/tools/dmq/')) {
        outside.push(asked.url!)
        return answer.writeHead(404).end()
      }
      const options = { method: asked.method, headers: asked.headers }
      const passed = request(`${follower.url}${asked.url!.slice('/tools/dmq'.length)}`, options, got =>
        got.pipe(answer.writeHead(got.statusCode!, got.headers)),
      )
      answer.once('close', () => passed.destroy())
      asked.pipe(passed.on('error', () => answer.destroy()))
    }).listen(0, '127.0.0.1')
    await once(proxy, 'listening')
    const root = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/tools/dmq`
    try {
      await using visit = await Visit.open(browser, root)
      visit.page.on('request', asked => asked.url().startsWith(root) || outside.push(asked.url()))
      await visit.page.goto(`${root}/`)
      await visit.sees(/Everything is served/)
      // No group reads this topic. One that lags would change the verdict of later tests.
      await visit.go('topics/alone?live=true')
      await visit.sees(/still here/)
      await visit.press('Write a record')
      await visit.fill({ Value: 'through the proxy' })
      await visit.press('Write')
      await visit.rows('Records', rows => rows[0]!.includes('through the proxy'))
      assert.deepEqual(outside, [])
    } finally {
      proxy.close().closeAllConnections()
    }
  })

  test('when the controller is killed, the open page names the next, its term and the pause; the replay ends in the present', async () => {
    await using visit = await Visit.open(browser, follower.url)
    await visit.sees(/Everything is served/)
    const old = await cluster.controller()
    await old.end('SIGKILL')
    const next = await cluster.controller()
    const { term } = (await cluster.readAt(next, '/controller')).body
    const [line] = await visit.sees(
      new RegExp(`node ${next.entry.id} is the controller of term ${term}, after a pause of \\d+ m?s`),
    )
    await visit.sees(new RegExp(`but metadata node ${old.entry.id} does not answer`), 'h1')
    await createTopic(cluster, 'afterwards')
    const { version } = (await cluster.read('/cluster/summary?consistency=linearizable')).body

    await visit.page.getByRole('link', { name: line }).click()
    const rows = await visit.rows(
      'Steps',
      all => all.filter(([, , text]) => text!.endsWith(`has version ${version}`)).length === 3,
    )
    const steps = rows.map(([, , text]) => text!)
    const order = [
      `controller ${old.entry.id} for the last time`,
      `controller of term ${term}`,
      'topic afterwards created',
      `has version ${version}`,
    ]
    const places = order.map(text => steps.findIndex(step => step.includes(text)))
    assert.deepEqual(
      places,
      places.toSorted((a, b) => a - b),
    )
    assert.equal(places[0], 0)
    await visit.sees(new RegExp(`Controller\\s+node ${old.entry.id}`))
    await visit.press('Play')
    await visit.sees(new RegExp(`now, at version ${version}: Everything is served`), '.step')

    await using colleague = await Visit.open(browser, follower.url, visit.page.url().split('#/')[1])
    await colleague.sees(
      new RegExp(`${steps.length} of ${steps.length}[\\s\\S]*Controller\\s+node ${next.entry.id}`),
    )
  })

  test('when a broker is killed, the findings name its partitions, since when and why, as dmq explain does; the difference equals the history', async () => {
    await using visit = await Visit.open(browser, follower.url)
    await visit.sees(/^Everything is served\s*$/, 'h1')
    const from = (await cluster.read('/cluster/summary?consistency=linearizable')).body.version
    const was = (await cluster.read('/cluster?consistency=linearizable')).body.topics
    await cluster.storage[2]!.end('SIGKILL')
    await visit.sees(/^2 partitions cannot be read or written since \d\d:\d\d:\d\d$/, 'h1')
    await visit.sees(
      /broken\s+2 partitions cannot be read or written: alone-0, alone-1 since[\s\S]*because broker 103 is OFFLINE[\s\S]*To do start broker 103/,
    )
    await visit.sees(/^The cluster is broken/, '[role=status]')

    const { findings, version: to } = JSON.parse(await cluster.dmq('explain', '--json'))
    const printed = await cluster.dmq('explain')
    const shown = await visit.page.locator('main').innerText()
    assert.deepEqual(
      findings.map(({ code }: any) => code),
      ['NO_LEADER', 'BROKER_AWAY', 'NOT_IN_SYNC'],
    )
    for (const { what } of findings) assert.ok(shown.includes(what) && printed.includes(what), what)

    // Every state is told in words.
    for (const place of ['', 'topics', 'topics/alone/partitions', 'brokers']) {
      await tour(visit, [place])
      await visit.sees(/broken|without a leader|no leader|offline/, 'main .mark.BROKEN')
      for (const word of await visit.page.locator('.mark').allInnerTexts()) assert.match(word, /[a-z]{2}/)
    }
    await visit.go('topics')
    // Count and size follow with the next round of figures.
    await visit.rows('Topics', rows =>
      rows.some(row => row.slice(0, 6).join() === 'alone,2 without a leader,3,1,?,?'),
    )
    await visit.go('topics/alone')
    await visit.sees(/leaves out 2 partitions without a leader[\s\S]*still here/)
    assert.doesNotMatch(await visit.page.innerText('main'), /that is all/)
    await visit.go('topics/alone?partition=0')
    await visit.sees(/LEADER_NOT_AVAILABLE alone: partition 0 cannot be read now/)

    await visit.go('timeline')
    await visit.fill({ 'From version': `${from}`, 'to version': `${to}` })
    await visit.press('Compare')
    const differing = await visit.rows('Partitions that differ')
    const now = (await cluster.read('/cluster?consistency=linearizable')).body.topics
    const text = (a: string, b: string) => (a === b ? a : `${a} → ${b}`)
    const expected = now.flatMap(({ topicName, partitions }: any, i: number) =>
      partitions.flatMap((one: any) => {
        const old = was[i].partitions[one.id]
        const cells = [
          (p: any) => `${p.leader ?? 'none'}`,
          (p: any) => p.isr.join(' ') || 'none',
          (p: any) => p.replicas.join(' '),
        ]
        return old.partitionEpoch === one.partitionEpoch
          ? []
          : [[`${topicName}-${one.id}`, ...cells.map(cell => text(cell(old), cell(one)))]]
      }),
    )
    assert.deepEqual(differing, expected)
    await using colleague = await Visit.open(
      browser,
      follower.url,
      (await visit.copied('Copy link')).split('#/')[1],
    )
    assert.deepEqual(await colleague.rows('Partitions that differ'), differing)
    await colleague.sees(/broker 103: ONLINE → OFFLINE/)
  })

  test('when its node is killed, the page keeps the last state with its age, links to the others, and goes on by itself', async () => {
    await using visit = await Visit.open(browser, follower.url)
    // The age and the other nodes are known from the same answer as the verdict.
    await visit.sees(/is served/, 'h1')
    await visit.go('topics')
    await visit.rows('Topics')
    await follower.end('SIGKILL')
    await visit.sees(/No answer for \d+ s[\s\S]*orders/)
    const links = await visit.page.locator('.silence a').evaluateAll(all => all.map((link: any) => link.href))
    assert.deepEqual(
      links,
      cluster.metadata.filter(node => node !== follower).map(({ url }) => `${url}/console/#/topics`),
    )
    await visit.isAccessible()
    await createTopic(cluster, 'meanwhile')
    follower.start()
    await visit.sees(/meanwhile/)
    await until('the age is gone', async () => (await visit.page.locator('.silence, .problem').count()) === 0)
  })

  test('without a majority, a survivor serves the page and the records, and says that nothing can be changed', async () => {
    for (const node of cluster.metadata) if (node !== follower) await node.end('SIGKILL')
    await using visit = await Visit.open(browser, follower.url)
    await visit.sees(/^Nothing can be changed, because there is no controller since/, 'h1')
    await visit.go('quorum')
    await visit.sees(new RegExp(`node ${follower.entry.id}'s own view`))
    await visit.go('topics/orders')
    await visit.sees(/hello/)
    assert.match(await cluster.dmq('explain'), /^Nothing can be changed/)
  })
})
