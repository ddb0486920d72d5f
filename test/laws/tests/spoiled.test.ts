// Each clause of the laws takes a sound history, and refuses the same history with one thing spoiled.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Details, type Listed, UNFINISHED } from '../history.ts'
import { ruled } from '../judge/excuses.ts'
import { breachText, judge, LAWS } from '../judge/judge.ts'
import { KNOWN } from '../known.ts'
import { Story } from './story.ts'

const WAITING = { state: 'blocked', waitsForChildren: true } as const
const DONE = { isChanged: true, takesDescendants: true }
const FULL = { code: 'KEY_IS_FULL', message: '' }
const DENIED = { refusal: { code: 'DENIED', message: '' }, mayFailWith: ['DENIED'] }

function close(more: Partial<Details>, codes: string[] = [], text = ''): { details: Details } {
  return { details: { explained: { codes, text }, purgePreview: 0, keys: [], crons: [], ...more } }
}
const names = (prefix: string, length: number) => Array.from({ length }, (_, i) => `${prefix}${i}`).join(' ')

/** `bad`: whether to spoil it. */
const STORIES: Record<string, (story: Story, bad: boolean) => unknown> = {
  storedStepStaysDone: (s, bad) =>
    s.durable(
      { what: 'stepBegun', job: 'a' },
      { what: bad ? 'stepStored' : 'stepBegun', job: 'a' },
      { what: 'stepBegun', job: 'a' },
    ),
  signalReachesOneJob: (s, bad) =>
    s.durable(
      { what: 'signalSent', to: 'k', value: '1' },
      ...['a', bad ? 'b' : 'a'].map(job => ({ what: 'signalGot', job, key: 'k', value: '1' })),
    ),
  signalIsNotLost: (s, bad) =>
    s.durable(
      { what: 'signalSent', to: 'k', value: '1' },
      { what: 'end', jobs: [{ job: 'a', key: bad ? 'k' : 'other', state: 'scheduled', waits: true }] },
    ),
  eventComesWithCompletion: (s, bad) =>
    s.durable(
      ...['0-0', bad ? '0-1' : '0-0'].map(runId => ({
        what: 'batch',
        events: [{ job: 'a', key: 'k', runId }],
      })),
      { what: 'end', jobs: [{ job: 'a', key: 'k', state: 'completed', waits: false }] },
    ),
  batchKeepsLimits: (s, bad) =>
    s.durable({
      what: 'batch',
      events: ['k', bad ? 'k' : 'other'].map((key, i) => ({ job: `${i}`, key, runId: `0-${i}` })),
    }),
  flowIsChangedAtOnce: (s, bad) =>
    s
      .send('a a/0')
      .act('cancel', { id: 'a' }, DONE)
      .glimpse('a', true, bad ? 'a/0' : '')
      .look({ a: 'dead' }),
  incompleteCallHasItsCause: (s, bad) =>
    s
      .within({ room: bad ? null : 2_000 })
      .send('a a/0')
      .act('retry', { id: 'a' }, { isIncomplete: true }),
  delayedJobIsCancelled: (s, bad) =>
    s
      .send('a a/0', { isDelayed: true })
      .between({ a: WAITING, 'a/0': 'scheduled' }, ['remove', { id: 'a' }, { isForDelayed: true }], {
        ...(bad && { a: WAITING }),
        'a/0': 'scheduled',
      }),
  schedulerHasItsNextJob: (s, bad) =>
    s.look({ 'cron-3': bad ? 'completed' : 'scheduled' }, { schedulers: ['cron-3'] }),
  removedJobStaysAway: (s, bad) =>
    s
      .send('a')
      .act('remove', { id: 'a' }, DONE)
      .run('a', 'failed')
      .look(bad ? { a: 'retrying' } : {}),
  cancelledFlowStaysDead: (s, bad) =>
    s
      .send('a a/0')
      .act('cancel', { id: 'a' }, DONE)
      .look({ a: 'dead' })
      .act('retry', bad ? { states: ['dead'] } : { id: 'a' })
      .run('a/0'),
  vanishedJobStaysAway: (s, bad) =>
    s
      .send('a a/0')
      .look({ a: WAITING, 'a/0': 'available' })
      .act('remove', { id: 'a/0' })
      .look({ a: 'dead' })
      .act(bad ? 'none' : 'retry', { id: 'a' })
      .run('a/0'),
  undoneJobStaysAway: (s, bad) =>
    s
      .send('a')
      .look({ a: 'available' })
      .rewind()
      .look(bad ? { a: 'available' } : {}),

  purgeTakesAll: (s, bad) =>
    s
      .send('a b', { key: 'k' })
      .send('c')
      .act('remove', { states: UNFINISHED, key: 'k' })
      .look({ c: 'available', ...(bad && { b: 'available' }) }),
  bulkTakesItsStates: (s, bad) =>
    s
      .send('a')
      .run('a', 'rejected')
      .look({ a: 'dead' })
      .act('remove', { states: ['dead'] })
      .look(bad ? { a: 'dead' } : {}),
  countOfRemovalIsTrue: (s, bad) =>
    s
      .send('a b')
      .look({ a: 'available', b: 'available' })
      .run('a')
      .act('remove', { states: UNFINISHED }, { count: bad ? 2 : 1 })
      .look({ a: 'completed' }),
  countOfRetryIsTrue: (s, bad) =>
    s
      .send('a')
      .run('a', 'rejected')
      .between({ a: 'dead' }, ['retry', { states: ['dead'] }, { count: bad ? 2 : 1 }], { a: 'available' }),
  singleJobIsChanged: (s, bad) =>
    s
      .send('a')
      .run('a', 'rejected')
      .between({ a: 'dead' }, ['retry', { id: 'a' }, DONE], { a: bad ? 'dead' : 'available' }),
  takesNoMore: (s, bad) =>
    s
      .send('a b')
      .between(
        { a: 'available', b: 'scheduled' },
        ['remove', { states: ['scheduled'] }],
        bad ? {} : { a: 'available' },
      ),
  refusalChangesNothing: (s, bad) =>
    s.send('a').between({ a: 'available' }, ['remove', { id: 'a' }, DENIED], bad ? {} : { a: 'available' }),
  refusalHasItsCause: (s, bad) =>
    s
      .within({ settings: bad ? {} : { maxJobsPerKey: 1 } })
      .send('a', {}, { outcome: 'refused', refusal: FULL }),
  refusedSendIsNotStored: (s, bad) =>
    s
      .within({ settings: { maxJobsPerKey: 1 } })
      .send('a', {}, { outcome: 'refused', refusal: FULL })
      .look(bad ? { a: 'available' } : {}),
  duplicateHasItsCause: (s, bad) => s.send('a').send('b', { id: bad ? 'b' : 'a' }, { outcome: 'duplicate' }),
  ownerIsTold: (s, bad) => s.look({}, { isBullmq: bad }),
  settingsAreAsSet: (s, bad) =>
    s
      .look({}, { settings: { attempts: 3, fair: true } })
      .act('none', {}, { sets: { attempts: 2 } })
      .look({}, { settings: { attempts: 2, fair: !bad } }),
  attemptsAreThoseOfTheQueue: (s, bad) =>
    s
      .send('a')
      .act('none', {}, { sets: { attempts: 1 } })
      .run('a', 'succeeded', { isLast: !bad }),

  listHasEachJobOnce: (s, bad) => s.send('a b').list(bad ? 'a' : 'a b'),
  countsAgree: (s, bad) =>
    s.send('a').look({ a: 'available' }, { counts: { metrics: { available: bad ? 2 : 1 } } }),
  nothingRunsWithoutAWorker: (s, bad) => s.send('a').look({ a: bad ? 'running' : 'available' }),
  previewAgrees: (s, bad) =>
    s.send('a').look({ a: 'scheduled' }, { unread: 2, ...close({ purgePreview: bad ? 2 : 3 }) }),
  cronOutcomeAgrees: (s, bad) =>
    s
      .send('c@1', { way: 'cron' })
      .run('c@1', bad ? 'rejected' : 'succeeded')
      .look({}, close({ crons: [{ name: 'c', dueAt: 0, outcome: 'done' }] })),

  successIsConfirmed: (s, bad) =>
    s
      .send('a')
      .run('a', 'unstorable')
      .look({ a: bad ? 'dead' : 'completed' }),
  unstorableResultFailsOnce: (s, bad) =>
    s
      .send('a a/0')
      .run('a/0', 'unstorable')
      .act(bad ? 'none' : 'retry', { id: 'a' })
      .run('a/0'),

  noJobIsLost: (s, bad) =>
    s
      .send('a', { key: 'k' })
      .act('remove', { key: bad ? 'other' : 'k' })
      .look({}),
  runIdStays: (s, bad) =>
    s
      .send('a')
      .run('a', 'failed')
      .run('a', 'succeeded', bad ? { runId: 'new' } : {}),
  runIdsDiffer: (s, bad) =>
    s
      .send('a b')
      .run('a')
      .run('b', 'succeeded', bad ? { runId: 'a' } : {}),
  settingsStay: (s, bad) => s.send('a', { attempts: 2 }).run('a', 'succeeded', { isLast: bad }),
  traceIsPassedOn: (s, bad) =>
    s
      .within({ has: { tracing: true } })
      .send('a')
      .run('a', 'succeeded', { isTraced: !bad }),
  restoreBringsAll: (s, bad) =>
    s
      .send('a')
      .run('a', 'failed')
      .look({ a: { state: 'available', attempts: 1 } })
      .backUp()
      .run('a')
      .look({ a: 'completed' })
      .rewind()
      .look({ a: { state: 'available', attempts: bad ? 0 : 1 } }),
  runIdOutlastsRestore: (s, bad) =>
    s
      .send('a')
      .look({ a: 'available' })
      .backUp()
      .run('a')
      .rewind()
      .look({ a: 'available' })
      .run('a', 'succeeded', bad ? { runId: 'new' } : {}),

  keyRunsInOrder: (s, bad) =>
    s
      .within({ settings: { order: 'key' } })
      .send('a b', { key: 'k' })
      .run('a', 'failed')
      .run(bad ? 'b a' : 'a b'),
  deadJobHoldsItsKey: (s, bad) =>
    s
      .within({ settings: { order: 'key' } })
      .send('a', { key: 'k', attempts: 1 })
      .send('b', { key: bad ? 'k' : 'other' })
      .run('a', 'failed', { isLast: true })
      .look({ a: 'dead', b: 'blocked' })
      .run('b')
      .look({ a: 'dead', b: 'completed' }),
  refusalEndsItsKey: (s, bad) =>
    s
      .within({ settings: { order: 'key', maxJobsPerKey: 1 } })
      .send('a', { key: 'k' }, { outcome: 'refused', refusal: FULL, asked: 0 })
      .send('b', { key: bad ? 'k' : 'other' }, { asked: 0 }),
  waitingJobsKeepTheirPlaces: (s, bad) =>
    s.send('a b').look(bad ? { b: 'available', a: 'available' } : { a: 'available', b: 'available' }),

  parentBeginsAfterChildren: (s, bad) =>
    s
      .send('a a/0', { ifFailed: bad ? 'wait' : 'ignore' })
      .run('a/0', 'rejected')
      .run('a'),
  blockedParentHasItsCause: (s, bad) =>
    s
      .send('a a/0', { ifFailed: bad ? 'failParent' : 'wait' })
      .run('a/0', 'rejected')
      .look({ a: WAITING, 'a/0': 'dead' }),

  deadJobStays: (s, bad) =>
    s
      .send('a')
      .run('a', 'rejected')
      .look({ a: 'dead' })
      .look(bad ? {} : { a: 'dead' }),
  redriveRunsAll: (s, bad) =>
    s
      .send('a')
      .run('a', 'rejected')
      .between({ a: 'dead' }, ['retry', { states: ['dead'] }], { a: bad ? 'dead' : 'available' }),
  redriveAmidWorkRunsAll(s, bad) {
    s.send('a')
      .run('a', 'rejected')
      .look({ a: 'dead' })
      .act('retry', { states: ['dead'] })
    if (!bad) s.run('a', 'rejected')
    s.look({ a: 'dead' })
  },

  shareHolds: (s, bad) => s.within({ room: 100 }).look({}, { links: bad ? 5_000 : 100 }),
  neighbourHasRoom: (s, bad) =>
    s.within({ room: 100 }).send('a', { queue: 'other' }, { outcome: bad ? 'refused' : 'stored' }),
  handlerIsNotRepeatedForEver: (s, bad) =>
    s.send('a').run(
      Array(bad ? 30 : 3)
        .fill('a')
        .join(' '),
      'stopped',
    ),
  allWorkEnds: (s, bad) =>
    s
      .send('a')
      .run('a', 'rejected')
      .look({ a: bad ? 'retrying' : 'dead' }, {}, true),

  explanationNamesAJob: (s, bad) =>
    s
      .send('a')
      .look({ a: 'available' }, close({ purgePreview: 1 }, [], bad ? 'all is well' : 'the oldest is "a"')),
  explanationHasTheCause: (s, bad) =>
    s.look({}, { isPaused: true, ...close({}, [bad ? 'HEALTHY' : 'QUEUE_PAUSED']) }),
  everyKeyIsListed: (s, bad) =>
    s
      .within({ settings: { fair: true } })
      .send('a', { key: 'k' })
      .look({ a: 'retrying' }, close({ purgePreview: 1, keys: bad ? [] : ['k'] }, [], '"a"')),
  postponedJobHasAReason: (s, bad) =>
    s
      .send('a')
      .run('a', 'postponed')
      .look({ a: { state: 'retrying', reason: bad ? null : '429' } }),
  ageIsTrue: (s, bad) =>
    s
      .send('a')
      .look({ a: 'available' })
      .wait(600_000)
      .look({ a: 'available' }, { oldestMs: bad ? 1_000 : 600_000 }),

  limitsOfRunningJobsHold: (s, bad) =>
    s
      .within({ settings: { maxRunning: 1 } })
      .send('a b')
      .run('a', 'succeeded', bad ? { end: { at: 99, outcome: 'succeeded', isAborted: false } } : {})
      .run('b'),
  weightsShareSlots(s, bad) {
    const [heavy, light] = [names('h', 80), names('l', 80)]
    s.within({ keys: ['heavy', 'light'], weight: 10 })
      .send(heavy, { key: 'heavy' })
      .send(light, { key: 'light' })
    s.look(Object.fromEntries(`${heavy} ${light}`.split(' ').map(name => [name, 'available'])))
    s.run(names('h', bad ? 10 : 70)).run(names('l', 80))
  },

  othersChangeNothing: (s, bad) =>
    s.send('a').between({ a: 'scheduled' }, ['none', {}, { by: 'other' }], bad ? {} : { a: 'scheduled' }),
  eventRunsOncePerReading(s, bad) {
    const data = { value: '{"job":"a"}' }
    s.within({ has: { teams: true } })
      .send('a', { way: 'record' })
      .run('a')
      .receive('audit', '0-0', data)
    s.act('none', {}, { by: 'replay' })
    s.receive('audit', bad ? '0-0' : '0-0@1', data).look({ a: 'completed' }, {}, true)
  },
  sentJobStaysInItsQueue: (s, bad) =>
    s.send('a', { way: bad ? 'dmq-queue' : 'record' }).receive('audit', '0-0', { value: '{"job":"a"}' }),

  dataArrives: (s, bad) =>
    s
      .write('0-0', { value: '1234567890123456789' })
      .receive('feed-a', '0-0', { value: '1234567890123456789' })
      .receive('feed-b', '0-0', { value: bad ? '1234567890123456800' : '1234567890123456789' })
      .look({}, {}, true),
  keysStayApart: (s, bad) =>
    s.receive('feed-a', '0-0', { key: 'fe' }, 'a').receive('feed-a', '0-1', { key: 'ff' }, bad ? 'a' : 'b'),
}

function judged(clause: string, bad: boolean) {
  const story = new Story()
  STORIES[clause]!(story, bad)
  return judge(story)
}

for (const [i, { name, clauses }] of LAWS.entries())
  for (const clause of Object.keys(clauses))
    test(`law ${i + 1}, ${name}: ${clause}`, () => {
      const sound = judged(clause, false)
      assert.deepEqual(
        sound.breaches.map(one => breachText(one, sound.facts)),
        [],
      )
      const spoiled = judged(clause, true)
      assert.ok(
        spoiled.breaches.some(one => one.clause === clause),
        'the spoiled history passes',
      )
    })

test('a breach is told with its law, and only the lines of the history that show it', () => {
  const story = new Story()
    .send('a b c')
    .act('remove', { id: 'b' }, DONE)
    .look({ a: 'available', c: 'available' })
    .run('a b c')
  const { breaches, facts } = judge(story)
  assert.deepEqual(breachText(breaches[0]!, facts).split('\n'), [
    'law 1, Gone is gone (removedJobStaysAway): b is back after remove',
    '     1  send b to main (dmq-queue, id b, key null; isIdChosen, lot lot-a): stored (at 2)',
    '     3  remove main {"id":"b"}: true (at 4)',
    '     8  b begins in dmq-queue, as attempt 1 of run b: succeeded (at 9)',
  ])
})

test('a known fault excuses its own situation and what follows for its flow, and nothing else', () => {
  const story = new Story()
    .send('a a/0 b')
    .run('a', 'failed')
    .run('a', 'succeeded', { runId: 'new' })
    .run('b', 'failed')
    .run('b', 'succeeded', { runId: 'other' })
  const openWith = (harmsJobs?: true) => {
    const known = {
      early: { clauses: ['parentBeginsAfterChildren'], applies: () => true, ...(harmsJobs && { harmsJobs }) },
    }
    return ruled(judge(story), known).open.map(({ text }) => text)
  }
  assert.deepEqual(openWith(true), ['b has got another runId'])
  assert.deepEqual(openWith(), ['a has got another runId', 'b has got another runId'])
})

test('each known fault names clauses that exist', () => {
  const all = LAWS.flatMap(({ clauses }) => Object.keys(clauses))
  assert.deepEqual(
    Object.values(KNOWN).flatMap(({ clauses }) => clauses.filter(one => !all.includes(one))),
    [],
  )
})

const breachesOf = (story: Story, clause: string) =>
  judge(story).breaches.filter(one => one.clause === clause).length

const clausesBrokenBy = (story: Story) => [...new Set(judge(story).breaches.map(({ clause }) => clause))]

test('a restore undoes what has followed its backup, and nothing from before that', () => {
  const restored = (shown: Parameters<Story['look']>[0]) => {
    const story = new Story().send('gone done dead open').act('remove', { id: 'gone' }, DONE)
    story
      .run('done')
      .run('dead', 'rejected')
      .look({ done: 'completed', dead: 'dead', open: 'available' })
      .backUp()
    story.act('remove', { id: 'dead' }, DONE).run('open').send('later').rewind()
    return clausesBrokenBy(story.look({ done: 'completed', dead: 'dead', open: 'available', ...shown }))
  }
  assert.deepEqual(restored({}), [])
  assert.deepEqual(restored({ gone: 'scheduled' }), ['removedJobStaysAway'])
  assert.deepEqual(restored({ later: 'available' }), ['undoneJobStaysAway'])
  assert.deepEqual(restored({ done: 'available' }), ['successIsConfirmed', 'restoreBringsAll'])
  assert.deepEqual(restored({ dead: 'available' }), ['restoreBringsAll', 'deadJobStays'])
  assert.deepEqual(restored({ open: 'completed' }), ['restoreBringsAll'])
})

test('a restored job is due as it was, and no new job gets the run id of an undone one', () => {
  const restoredAfter = (ms: number, as: Partial<Listed> & Pick<Listed, 'state'>) => {
    const story = new Story()
      .send('a')
      .look({ a: { state: 'scheduled', dueAt: 60_000 } })
      .backUp()
    return clausesBrokenBy(story.wait(ms).rewind().look({ a: as }))
  }
  assert.deepEqual(restoredAfter(60_000, { state: 'available' }), [])
  assert.deepEqual(restoredAfter(0, { state: 'available' }), ['restoreBringsAll'])
  assert.deepEqual(restoredAfter(0, { state: 'scheduled', dueAt: 90_000 }), ['restoreBringsAll'])

  const story = new Story().look({}).backUp().send('a').run('a').rewind().send('b')
  assert.deepEqual(clausesBrokenBy(story.run('b', 'succeeded', { runId: 'a' })), ['runIdOutlastsRestore'])
})

test('an id is free in a queue that is made again', () => {
  const story = new Story().send('a').rewind().send('b', { id: 'a' }, { outcome: 'duplicate' })
  assert.deepEqual(clausesBrokenBy(story), ['duplicateHasItsCause'])
})

test('a limit of running jobs holds from its change until the next', () => {
  const breaches = (...limits: number[]) => {
    const story = new Story().send('a b')
    for (const maxRunning of limits) story.act('none', {}, { sets: { maxRunning } })
    story.run('a', 'succeeded', { end: { at: 99, outcome: 'succeeded', isAborted: false } }).run('b')
    return breachesOf(story, 'limitsOfRunningJobsHold')
  }
  assert.deepEqual([breaches(), breaches(1), breaches(1, 2), breaches(2, 1)], [0, 1, 0, 1])
})

test('only a retry that has taken effect on a full node excuses a child that is back', () => {
  const breaches = (room: number | null, isChanged: boolean) => {
    const story = new Story().within({ room }).send('a a/0').look({ a: WAITING, 'a/0': 'available' })
    story.act('retry', { id: 'a' }, { isChanged }).look({ a: WAITING, 'a/0': 'available' })
    story.act('remove', { id: 'a/0' }, { isChanged: true, takesDescendants: true }).look({ a: 'dead' })
    return breachesOf(story.run('a/0').look({ a: 'dead', 'a/0': 'completed' }), 'removedJobStaysAway')
  }
  assert.deepEqual([breaches(2_000, true), breaches(2_000, false), breaches(null, true)], [0, 1, 1])
})

test("BullMQ's retry excuses no parent whose descendants have all succeeded at once", () => {
  const story = new Story().send('a a/0 a/0/0').act('retry', { id: 'a' }, { isOfBullmq: true })
  story.look({ a: WAITING, 'a/0': WAITING, 'a/0/0': 'available' }).run('a/0/0 a/0 a')
  story.look({ a: 'dead', 'a/0': 'completed', 'a/0/0': 'completed' })
  assert.equal(breachesOf(story, 'successIsConfirmed'), 1)
})

test('on a full node, an earlier retry excuses a second run only below a job that was removed', () => {
  const breaches = (room: number | null, isPurged: boolean) => {
    const story = new Story().within({ room }).send('a a/0 a/0/0')
    if (isPurged) story.act('remove', { id: 'a/0' }, { isChanged: true })
    story.act('retry', { id: 'a' }, { isChanged: true }).look({ a: WAITING, 'a/0/0': 'available' })
    return breachesOf(story.run('a/0/0').run('a/0/0'), 'successIsConfirmed')
  }
  assert.deepEqual([breaches(2_000, true), breaches(2_000, false), breaches(null, true)], [0, 1, 1])
})

test('a redrive may leave a cancelled child whose parent was retried only if that had gone on', () => {
  const breaches = (hasGoneOn: boolean) => {
    const story = new Story().send('a a/0').act('cancel', { id: 'a/0' }, DONE)
    if (hasGoneOn) story.run('a', 'failed')
    story.act('retry', { id: 'a' }, { isChanged: true })
    story.between({ 'a/0': 'dead' }, ['retry', { states: ['dead'] }, { count: 0 }], { 'a/0': 'dead' })
    return breachesOf(story, 'redriveRunsAll')
  }
  assert.deepEqual([breaches(true), breaches(false)], [0, 1])
})

test('the preview of a purge leaves out the next job of a job scheduler', () => {
  const breaches = (purgePreview: number) => {
    const view = { schedulers: ['cron-3'], ...close({ purgePreview }) }
    return breachesOf(new Story().look({ 'cron-3': 'scheduled' }, view), 'previewAgrees')
  }
  assert.deepEqual([breaches(0), breaches(1)], [0, 1])
})

test('a child may begin just after a cancel, unless it is added only then', () => {
  const breaches = (isAddedAfter: boolean) => {
    const story = new Story().send(isAddedAfter ? 'a' : 'a a/0').act('cancel', { id: 'a' }, DONE)
    if (isAddedAfter) story.send('a/0', { isAddedLater: true })
    return breachesOf(story.run('a/0').look({ a: 'dead' }), 'cancelledFlowStaysDead')
  }
  assert.deepEqual([breaches(false), breaches(true)], [0, 1])
})

test('a redrive amid work may leave a dead job only if a unique one has had its id', () => {
  const breaches = (isUnique: boolean) => {
    const story = new Story().send('a', { isIdShared: true }).run('a', 'rejected').look({ a: 'dead' })
    story.send('b', { id: 'a', isIdShared: true, isUnique }).act('retry', { states: ['dead'] })
    return breachesOf(story.run('b').look({ a: 'dead', b: 'completed' }), 'redriveAmidWorkRunsAll')
  }
  assert.deepEqual([breaches(true), breaches(false)], [0, 1])
})

test('a redrive may leave a parent whose removed child finds its id taken', () => {
  const breaches = (id: string) => {
    const story = new Story().send('a').send('a/0 b', { id: 'x', isIdShared: true })
    const [before, after] = [
      { state: 'dead', id },
      { state: 'available', id },
    ] as const
    story.between({ a: 'dead', b: before }, ['retry', { states: ['dead'] }], { a: 'dead', b: after })
    return breachesOf(story, 'redriveRunsAll')
  }
  assert.deepEqual([breaches('x'), breaches('y')], [0, 1])
})

test('a number that BullMQ has given twice means the later job', () => {
  const numbered = { way: 'bullmq', id: '1', isIdChosen: false } as const
  const story = new Story().send('a', numbered).send('b', numbered).act('remove', { id: '1' }, DONE)
  assert.equal(breachesOf(story.look({ b: 'available' }), 'removedJobStaysAway'), 1)
})
