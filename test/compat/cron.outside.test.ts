import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { nextRunAfter, runsFrom, type Timing } from '../../src/storage-node/jobs/repeating/times/run-times.ts'
import { unlessInstalled } from '../harness/installed.ts'

const runsAfter = (timing: Timing, after: number, count: number) =>
  runsFrom(timing, nextRunAfter(timing, after) as number, count)

/** With a time shortly before each change of their clocks. Kolkata and UTC have none. */
const CHANGES = {
  'Europe/Berlin': ['2025-03-29T21:00Z', '2025-10-25T21:00Z'],
  'Europe/London': ['2025-03-29T21:00Z', '2025-10-25T21:00Z'],
  'America/New_York': ['2025-03-09T03:00Z', '2025-11-02T03:00Z'],
  'America/Santiago': ['2025-04-05T23:00Z', '2025-09-07T00:00Z'],
  'America/Havana': ['2025-03-09T01:00Z', '2025-11-02T01:00Z'],
  'Australia/Sydney': ['2025-04-05T12:00Z', '2025-10-04T12:00Z'],
  'Australia/Lord_Howe': ['2025-04-05T12:00Z', '2025-10-04T12:00Z'],
  'Pacific/Chatham': ['2025-04-05T10:00Z', '2025-09-27T10:00Z'],
  'Africa/Cairo': ['2025-04-24T18:00Z', '2025-10-30T18:00Z'],
  'Asia/Kolkata': ['2025-03-29T21:00Z'],
}
const PATTERNS = [
  ...[
    '30 2 * * *',
    '15,45 2 * * *',
    '0 0 * * *',
    '30 0 * * *',
    '30 1 * * *',
    '0 3 * * *',
    '45 23 * * *',
    '0 1-3 * * *',
  ],
  ...[
    '0 * * * *',
    '*/20 * * * *',
    '*/30 2 * * *',
    '15 */2 * * *',
    '0 2 * * 0',
    '0 0 L * *',
    '0 12 * * 5L',
    '0 12 * * mon#2',
    '30 2 1,9 * mon',
  ],
]
const RUNS = 24
const CRONSIM = `
import json, sys
from datetime import datetime
from zoneinfo import ZoneInfo
from cronsim import CronSim
def runs(cron, zone, after):
    times = CronSim(cron, datetime.fromtimestamp(after / 1000, ZoneInfo(zone)))
    return [round(1000 * next(times).timestamp()) for _ in range(${RUNS})]
print(json.dumps([runs(**case) for case in json.load(sys.stdin)]))`

test(
  'the next times are those of cronsim, around the changes of clocks in nine zones',
  unlessInstalled({
    name: 'cronsim',
    isInstalled: () => spawnSync('python3', ['-c', 'import cronsim']).status === 0,
  }),
  () => {
    const cases = Object.entries(CHANGES).flatMap(([zone, times]) =>
      times.flatMap(time => PATTERNS.map(cron => ({ cron, zone, after: Date.parse(time) }))),
    )
    const { stdout, stderr } = spawnSync('python3', ['-c', CRONSIM], {
      input: JSON.stringify(cases),
      encoding: 'utf8',
    })
    assert.equal(stderr, '')
    const omitted: string[] = []
    for (const [i, theirs] of (JSON.parse(stdout) as number[][]).entries()) {
      const { after, ...timing } = cases[i]!
      const ours = runsAfter(timing, after, RUNS + 1).filter(time => time <= theirs.at(-1)!)
      assert.deepEqual(
        ours.filter(time => theirs.includes(time)),
        theirs,
        JSON.stringify(cases[i]),
      )
      for (const time of ours.filter(one => !theirs.includes(one)))
        omitted.push(
          `${timing.cron} in ${timing.zone}: ${new Date(time).toLocaleString('sv', { timeZone: timing.zone })}`,
        )
    }
    // The clocks of Lord Howe Island change by half an hour. cronsim steps by whole hours, and so passes over times that exist.
    assert.deepEqual(omitted, [
      '*/30 2 * * * in Australia/Lord_Howe: 2025-04-06 02:00:00',
      '15 */2 * * * in Australia/Lord_Howe: 2025-04-06 02:15:00',
    ])
  },
)
