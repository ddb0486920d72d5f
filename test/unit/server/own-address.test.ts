import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OwnAddressWatch } from '../../../src/server/metadata/own-address.ts'
import { FakeClock } from '../metadata-node/consensus/fake-clock.ts'

test('a node that others do not reach at its address says so once, as soon as that lasts', async () => {
  const clock = new FakeClock()
  const logLines: string[] = []
  let oneWay: number[] = []
  const url = 'http://m1:9091'
  const log = (_level: string, event: string, text: string) => void logLines.push(`${event}: ${text}`)
  const watch = new OwnAddressWatch({ clock, log, url, oneWay: () => oneWay })

  for (const [now, lines] of [
    [[2], 0],
    [[], 0],
    [[2, 3], 0],
    [[2, 3], 1],
    [[2, 3], 1],
    [[], 1],
    [[3], 1],
    [[3], 2],
  ] as const) {
    oneWay = [...now]
    await clock.pass(5_000)
    assert.equal(logLines.length, lines, logLines.join('\n'))
  }
  assert.match(
    logLines[0]!,
    /^address.unreachable: 2 metadata nodes \(2, 3\) cannot reach this node at m1:9091/,
  )
  watch.stop()
  assert.equal(clock.timers, 0)
})
