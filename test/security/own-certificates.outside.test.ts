import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { PLACES } from '../../src/clients/console/shell/places.ts'
import { findCoordinator } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { SETTING_UP, STEPS, type Step } from './every-command.ts'

const PAGES = [
  ...PLACES.map(({ path }) => path),
  ...['', '/partitions', '/groups', '/settings', '/history', '?record=0:0'].map(tab => `topics/orders${tab}`),
  ...['jobs', 'scheduled', 'repeating', 'dead', 'partitions'].map(tab => `queues/mail/${tab}`),
  ...[
    'groups/billing',
    'schemas/orders-value',
    'brokers/101',
    'timeline/replay',
    'access?tab=roles',
    'access?tab=acls',
  ],
]

/** Makes a group without members. */
async function commit(cluster: SecureCluster, groupId: string, name: string): Promise<void> {
  const partitions = [
    { partitionIndex: 0, committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: '' },
  ]
  const request = {
    groupId,
    generationId: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1,
    topics: [{ name, partitions }],
  }
  let broker = 0
  await until(`${groupId} has committed`, async () => {
    const client = await cluster.connect(cluster.admin, broker++ % cluster.nodes.storage.length)
    await client.ask(findCoordinator, 3, { key: groupId, keyType: 0, coordinatorKeys: [] })
    const { topics } = await client.ask(offsetCommit, 8, request).finally(() => client.close())
    return topics[0]!.partitions[0]!.errorCode === 0
  })
}

describe('a cluster in which each node has a certificate of its own', () => {
  let cluster: SecureCluster
  const commandsRun = process.env.DMQ_TEST_COMMANDS

  async function run(steps: readonly Step[]): Promise<void> {
    const faults: string[] = []
    for (const step of steps) {
      const [line, refusal] = typeof step === 'string' ? [step, null] : step
      const { home, metadata, storage } = cluster.nodes
      const places: Record<string, string> = {
        '~': home,
        METADATA: metadata[0]!.url,
        STORAGE: storage[0]!.url,
      }
      const words = line.split(' ').map(word => word.replace(/^(~|METADATA|STORAGE)/, name => places[name]!))
      const { code, out, err } = await cluster.dmq(words, cluster.admin)
      const isRight = refusal === null ? code === 0 : code === 1 && refusal.test(err)
      if (!isRight || /does not answer|cannot answer|certificate is/.test(out + err))
        faults.push(`dmq ${line}: ${code} ${out}${err}`)
    }
    assert.deepEqual(faults, [])
  }

  before(async () => {
    // A process for each of more than a hundred commands would take minutes.
    process.env.DMQ_TEST_COMMANDS = 'thread'
    cluster = await SecureCluster.start(3, 3)
    writeFileSync(join(cluster.nodes.home, 'order.avsc'), '"long"')
    writeFileSync(join(cluster.nodes.home, 'password'), cluster.admin.password)
    await run(['cert client gone --folder ~/certs', ...SETTING_UP])
    await commit(cluster, 'billing', 'orders')
  })
  after(async () => {
    if (commandsRun === undefined) delete process.env.DMQ_TEST_COMMANDS
    else process.env.DMQ_TEST_COMMANDS = commandsRun
    await cluster?.[Symbol.asyncDispose]()
  })

  test(
    'every page of the console loads, and none of its requests fails',
    unlessInstalled(CHROMIUM),
    async () => {
      await using browser = await launch()
      await using visit = await Visit.open(browser, cluster.nodes.metadata[0]!.url.replace('http:', 'https:'))
      await visit.logIn(cluster.admin)
      // The first answer of a page leads to further requests, so it is loaded when none is left after a frame.
      await visit.page.evaluate(`{
      const send = fetch
      Object.assign(window, { pending: 0, failed: [] })
      window.fetch = async (...request) => {
        pending++
        const response = await send(...request).finally(() => pending--)
        if (!response.ok) failed.push(response.status + ' ' + response.url)
        return response
      }
    }`)
      for (const place of PAGES) {
        await visit.go(place)
        const failed = await visit.page.evaluate<string[]>(`(async () => {
        for (let idle = 0; idle < 3; idle = pending === 0 ? idle + 1 : 0) await new Promise(requestAnimationFrame)
        return failed
      })()`)
        assert.deepEqual([...failed, ...(await visit.page.locator('.problem').allInnerTexts())], [], place)
      }
      await visit.go('schemas')
      await visit.sees(/orders-value/)
    },
  )

  test('every command reaches the nodes that it needs', () => run(STEPS))
})
