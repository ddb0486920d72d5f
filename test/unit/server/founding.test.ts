import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FoundingWatch } from '../../../src/server/metadata/founding.ts'
import { FakeClock } from '../metadata-node/consensus/fake-clock.ts'

test('the log tells each reason once, even if two take turns, until the cluster is founded', async () => {
  const clock = new FakeClock()
  const logLines: string[] = []
  const reasons = ['no answer', 'two nodes', 'no answer', 'two nodes', null]
  const log = (level: string, event: string, text: string): void =>
    void logLines.push(`${level} ${event} ${text}`)
  new FoundingWatch({ clock, log, fault: () => reasons.shift() ?? null })
  await clock.pass(60_000)
  assert.deepEqual(logLines, ['warn founding.waits no answer', 'warn founding.waits two nodes'])
  assert.equal(clock.timers, 0)
})
