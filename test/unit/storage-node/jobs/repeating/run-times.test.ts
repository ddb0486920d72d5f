import assert from 'node:assert/strict'
import { test } from 'node:test'
import { longStepIn } from '../../../../../src/storage-node/jobs/repeating/times/cron.ts'
import {
  nextRunAfter,
  runsFrom,
  type Timing,
} from '../../../../../src/storage-node/jobs/repeating/times/run-times.ts'

const runsAfter = (timing: Timing, after: number, count: number) =>
  runsFrom(timing, nextRunAfter(timing, after) as number, count)
const runs = (cron: string, zone: string, after: string, count: number) =>
  runsAfter({ cron, zone }, Date.parse(after), count).map(time => new Date(time).toISOString().slice(0, 16))

test('a fixed time in the gap runs once, at its end; one that is repeated runs at its first occurrence', () => {
  assert.deepEqual(runs('15,45 2 * * *', 'Europe/Berlin', '2027-03-27T12:00Z', 2), [
    '2027-03-28T01:00',
    '2027-03-29T00:15',
  ])
  assert.deepEqual(runs('15,45 2 * * *', 'Europe/Berlin', '2027-10-30T12:00Z', 3), [
    '2027-10-31T00:15',
    '2027-10-31T00:45',
    '2027-11-01T01:15',
  ])
  assert.deepEqual(runs('30 2 * * *', 'Europe/Berlin', '2027-10-31T01:10Z', 1), ['2027-11-01T01:30'])
})

test('a pattern whose minute or hour begins with * follows real time', () => {
  assert.deepEqual(runs('*/30 2 * * *', 'Europe/Berlin', '2027-03-27T12:00Z', 1), ['2027-03-29T00:00'])
  assert.deepEqual(runs('*/30 2 * * *', 'Europe/Berlin', '2027-10-30T12:00Z', 4), [
    '2027-10-31T00:00',
    '2027-10-31T00:30',
    '2027-10-31T01:00',
    '2027-10-31T01:30',
  ])
})

test('names, ranges, steps, last days and aliases; a day and a weekday mean either', () => {
  const next = (cron: string, count = 2) =>
    runs(cron, 'UTC', '2027-01-01T00:00Z', count).map(time => time.slice(0, 10))
  assert.deepEqual(next('0 9 * FEB-mar Sat-sun'), ['2027-02-06', '2027-02-07'])
  assert.deepEqual(next('0 0 L * *'), ['2027-01-31', '2027-02-28'])
  assert.deepEqual(next('0 0 * * 5L'), ['2027-01-29', '2027-02-26'])
  assert.deepEqual(next('0 0 ? * MON#1'), ['2027-01-04', '2027-02-01'])
  assert.deepEqual(next('0 0 * * 7#5,2#2', 3), ['2027-01-12', '2027-01-31', '2027-02-09'])
  assert.deepEqual(next('0 0 4 * ?'), ['2027-01-04', '2027-02-04'])
  assert.deepEqual(next('0 0 5/10 * *'), ['2027-01-05', '2027-01-15'])
  assert.deepEqual(next('0 0 4 * 7'), ['2027-01-03', '2027-01-04'])
  assert.deepEqual(next(' @Weekly '), ['2027-01-03', '2027-01-10'])
  assert.deepEqual(runs('0 0 29 2 *', 'UTC', '2096-03-01T00:00Z', 1), ['2104-02-29T00:00'])
})

test('a step may be as long as its field, and no longer', () => {
  for (const cron of ['*/60 */24 */31 */12 *', '0 0 * * */7', '@daily']) assert.equal(longStepIn(cron), null)
  for (const cron of ['*/61 * * * *', '0 1,*/25 * * *', '0 0 */32 * *', '0 0 1 */13 *', '0 0 * * */8'])
    assert.match(longStepIn(cron)!, /has a step of/)
})

test('an interval runs at its multiples since 1970', () => {
  assert.deepEqual(runsAfter({ everyMs: 300_000 }, 600_000, 2), [900_000, 1_200_000])
})

test('a bad pattern or zone gets an error that shows a right one', () => {
  for (const [cron, zone, expected] of [
    ['60 30 2 * * *', 'UTC', /"60" for the second/],
    ['0 0 30 2 * * *', 'UTC', /7 fields.*"30 2 \* \* mon-fri"/],
    ['daily', 'UTC', /has 1 field\. Expected.*@daily/],
    ['60 * * * *', 'UTC', /"60" for the minute.*0 to 59/],
    ['0 22-2 * * *', 'UTC', /"22-2" for the hour.*rising ranges/],
    ['*/0 * * * *', 'UTC', /"\*\/0" for the minute/],
    ['0 ? * * mon', 'UTC', /"\?" for the hour/],
    ['0 0 * * mon#6', 'UTC', /"mon#6" for the weekday/],
    ['0 0 * * jan#1', 'UTC', /"jan#1" for the weekday/],
    ['0 0 */2 * mon', 'UTC', /Crons differ/],
    ['0 0 30 2 *', 'UTC', /never matches.*"0 0 L 2 \*"/],
    ['* 2 * 3 0L', 'Europe/Berlin', /never matches/],
    ['constructor', 'UTC', /has 1 field/],
    ['@daily', 'Berlin', /"Berlin" is not known.*Europe\/Berlin/],
    ['@daily', 'Europe/Atlantis', /is not known/],
    ['@daily', '+01:00', /is not known/],
  ] as const)
    assert.match(nextRunAfter({ cron, zone }, Date.parse('2027-01-01T00:00Z')) as string, expected)
})

test('a sixth field, which comes first, gives the seconds, also when clocks change', () => {
  const times = (cron: string, zone: string, after: string, count: number) =>
    runsAfter({ cron, zone }, Date.parse(after), count).map(time => new Date(time).toISOString().slice(8, 19))
  assert.deepEqual(times('*/20 * * * * ?', 'UTC', '2027-01-01T23:59:20Z', 3), [
    '01T23:59:40',
    '02T00:00:00',
    '02T00:00:20',
  ])
  assert.deepEqual(times('5,10 30 2 * * *', 'Europe/Berlin', '2027-03-27T01:30:05Z', 3), [
    '27T01:30:10',
    '28T01:00:00',
    '29T00:30:05',
  ])
  assert.deepEqual(times('5 30 2 * * *', 'Europe/Berlin', '2027-10-31T00:00:00Z', 2), [
    '31T00:30:05',
    '01T01:30:05',
  ])
  assert.match(longStepIn('*/90 * * * * *')!, /a step of 90 for the second/)
})

test('a step that is too long is refused with an interval of its own unit', () => {
  const advice = (cron: string) => /every "(.*)"$/.exec(longStepIn(cron)!)![1]
  assert.deepEqual(['*/90 * * * * *', '*/90 * * * *', '0 */36 * * *'].map(advice), ['90s', '90m', '36h'])
})

test('a pattern of every second runs in each second, through both changes of the clocks', () => {
  for (const change of ['2027-03-28T01:00:00Z', '2027-10-31T01:00:00Z'].map(Date.parse))
    for (const after of [change - 7_200_000, change - 2_000, change + 3_598_000])
      assert.deepEqual(
        runsAfter({ cron: '* * * * * *', zone: 'Europe/Berlin' }, after, 4),
        [1, 2, 3, 4].map(seconds => after + 1_000 * seconds),
      )
})
