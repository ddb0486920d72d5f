import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { startCluster } from '../../src/testing/index.ts'
import { KASKADE, KASKADE_FOLDER, unlessInstalled } from '../harness/installed.ts'

const run = promisify(execFile)

/** Types as a user does, and waits until the console shows the result. Warnings and errors of its log go to stderr. */
const USER = `
import asyncio, html, logging, re, sys
from kaskade.admin import KaskadeAdmin
from kaskade.consumer import KaskadeConsumer
from kaskade.deserializers import Deserialization
logging.basicConfig()
servers = {'bootstrap.servers': sys.argv[1]}
async def see(pilot, *texts):
    while True:
        shown = html.unescape(re.sub('<[^>]*>', '', pilot.app.export_screenshot())).replace('\\xa0', ' ')
        if all(text in shown for text in texts):
            return print(*texts)
        await pilot.pause(0.2)
async def main():
    async with KaskadeAdmin(servers).run_test(size=(160, 50)) as pilot:
        await see(pilot, 'Topics [1]', 'orders', '≈3')
        await pilot.press('tab', 'd')
        await see(pilot, 'Topic Details', 'Configurations')
        await pilot.press('l')
        await see(pilot, 'retention.ms', '604800000')
        await pilot.press('escape', 'n')
        await see(pilot, 'Create Topic', 'Retention')
        await pilot.press(*'made', 'ctrl+s')
        await see(pilot, 'Topics [2]', 'made')
    reading = {**servers, 'auto.offset.reset': 'earliest'}
    records = KaskadeConsumer('orders', reading, {}, {}, {}, Deserialization.STRING, Deserialization.JSON)
    async with records.run_test(size=(160, 50)) as pilot:
        await see(pilot, 'o-1', 'o-2', 'o-3')
asyncio.run(main())
`

test('kaskade, a console, lists topics, shows configs, makes a topic, and shows records', {
  ...unlessInstalled(KASKADE),
}, async () => {
  await using cluster = await startCluster({ brokers: 3, topics: { orders: 2 } })
  await cluster.produce('orders', ...['o-1', 'o-2', 'o-3'].map(key => ({ key, value: '{"sum":12}' })))
  const { stdout, stderr } = await run(
    join(KASKADE_FOLDER, 'bin', 'python'),
    ['-c', USER, cluster.brokers.join()],
    {
      timeout: 600_000,
    },
  )
  assert.match(stdout, /o-1 o-2 o-3\n$/)
  assert.equal(stderr, '')
})
