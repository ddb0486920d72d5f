import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

describe('dmq queue', () => {
  let cluster: InnerCluster
  before(async () => {
    cluster = await InnerCluster.start()
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  const run = (input: string, ...args: string[]) => runDmq(cluster.url, input, [...args, '--timeout', '120s'])
  const commandsOf =
    (group: string) =>
    async (...args: string[]): Promise<string> => {
      const { code, out, err } = await run('', group, ...args)
      assert.equal(code, 0, err)
      return out
    }
  const [queue, job, cron] = [commandsOf('queue'), commandsOf('job'), commandsOf('cron')]
  const listed = async (...args: string[]): Promise<any[]> =>
    JSON.parse(await job('list', ...args, '--json')).jobs
  const json = async (...args: string[]) => JSON.parse(await queue(...args, '--json'))
  async function refused(expected: RegExp, ...args: string[]): Promise<void> {
    const { code, err } = await run('1\n2\n', ...args)
    assert.notEqual(code, 0)
    assert.match(err, expected)
  }

  test('a job is sent, looked at, rejected, redriven and accepted; its text stays text', async () => {
    assert.equal(
      await queue('create', 'mails', '--attempts', '3', '--lock', '1h', '--backoff-max', '10m'),
      'queue mails created; new topics: dlq.mails, mails, mails.scheduled\n' +
        'a failing job gets 3 attempts over about 7 seconds, and then is dead. --attempts and --backoff-max change that. ' +
        "A job's own attempts and backoff come first, and a job of BullMQ always has its own\n",
    )
    assert.equal(await job('send', 'mails', '-k', 'ada', '--value', 'hi\x1b[2J'), '1 job sent to mails\n')
    assert.match(await queue('receive', 'mails', '--wait', '60s'), /\n[\da-f-]{36} +1 +ada +hi\\u001b\[2J\n/)
    assert.match(await job('list', 'mails'), / available +0 .* ada +hi\\u001b/)

    await queue('receive', 'mails', '--wait', '60s', '--reject', 'no\naddress')
    await until('its letter', async () => (await cluster.read('/queues/mails')).body.lag === 0 || undefined)
    assert.match(await job('list', 'mails', '--state', 'dead'), / dead +1 .* ada .* no\\naddress\n/)
    await until(
      'it is listed',
      async () => /mails +active( +0){6} +1 /.exec(await queue('list')) ?? undefined,
    )
    assert.equal(await queue('redrive', 'mails'), '1 job redriven\n')

    const [taken] = await json('receive', 'mails', '--wait', '60s', '--accept')
    assert.deepEqual([taken.value, taken.deliveryCount], ['hi\x1b[2J', 1])
    assert.match(
      await queue('describe', 'mails'),
      /unfinished +0\n[\s\S]*attempts +3\n[\s\S]*up to 10 minutes/,
    )
  })

  test('a scheduled job is found by its id, moved and cancelled', async () => {
    await queue('create', 'later')
    assert.equal(
      await job('send', 'later', '--value', '1', '-k', 'ada', '--delay', '3d', '--id', 'remind'),
      '1 job scheduled for later, with the id remind\n',
    )
    assert.equal(
      (await run('2\n3\n', 'job', 'send', 'later', '--delay', '1w')).out,
      '2 jobs scheduled for later\n',
    )
    assert.match(
      await job('list', 'later', '--state', 'scheduled'),
      /^ID.*\nremind .*scheduled .* 1\n.*\n.*\n$/,
    )

    await job('reschedule', 'later', 'remind', '--at', '2020-01-01T00:00:00Z')
    const [due] = await json('receive', 'later', '--wait', '60s', '--accept')
    assert.deepEqual([due.key, due.value], ['ada', '1'])
    await job('remove', 'later', (await listed('later', '--state', 'scheduled'))[0].id)
    assert.equal((await listed('later', '--state', 'scheduled')).length, 1)
    await refused(/has no job with the id "remnid"/, 'job', 'remove', 'later', 'remnid')
  })

  test('dmq produce --delay writes delayed records to the schedule of the topic', async () => {
    await queue('create', 'weekly')
    const { out } = await run('a\nb\n', 'produce', 'weekly', '--delay', '1w')
    assert.equal(out, '2 records scheduled for weekly\n')
    assert.equal((await cluster.read('/schedules/weekly.scheduled')).body.count, 2)
  })

  test('purge and delete change nothing without --yes', async () => {
    await queue('create', 'short', '--topic', 'events')
    await run('a\nb\n', 'job', 'send', 'short', '--text')
    assert.match(await queue('purge', 'short'), /^2 unfinished jobs and 0 scheduled jobs would be dropped/)
    assert.match(
      await queue('delete', 'short'),
      /would be deleted\nwith all records of: short.scheduled, dlq.short\ntopics that stay: .*events/,
    )
    assert.equal((await json('receive', 'short', '--max', '5', '--wait', '60s')).length, 2)

    assert.equal(await queue('pause', 'short'), 'queue short is paused\n')
    await queue('purge', 'short', '--yes')
    const { lag, isPaused } = await json('describe', 'short')
    assert.deepEqual([lag, isPaused], [0, true])
    await queue('delete', 'short', '--yes')
    await refused(/there is no queue "short"/, 'job', 'send', 'short')
  })

  test('blank lines are no jobs, and JSON over several lines is refused at its first', async () => {
    await queue('create', 'lines')
    const send = (input: string) => run(input, 'job', 'send', 'lines')
    assert.equal((await send('\ufeff{"n":1}\r\n  \r\n{"n":2}\r\n\r\n')).out, '2 jobs sent to lines\n')
    assert.match((await send('[\n  {"n":1}\n]\n')).err, /line 1: it is not valid JSON.*0 records written/)
  })

  test('times and ids that cannot be meant are refused with their cause', async () => {
    await queue('create', 'strict')
    await refused(/has no zone/, 'job', 'send', 'strict', '--at', '2030-01-01 10:00')
    await refused(/looks like seconds/, 'job', 'send', 'strict', '--at', '1800000000')
    await refused(/line 2: --id names one record/, 'job', 'send', 'strict', '--delay', '1h', '--id', 'x')
    await refused(/dlq.strict has no schedule/, 'produce', 'dlq.strict', '--delay', '1h')
    await refused(/strict is a queue/, 'group', 'delete', 'strict')
  })

  test('one job is found, retried and removed, and dead ones are counted, redriven and purged by a filter', async () => {
    await queue('create', 'crm', '--lock', '1h', '--max-running', '5', '--rate', '1000/s')
    assert.match(await queue('describe', 'crm'), /rate +1000\/s, in bursts of 100\nmax running +5\n/)
    for (const [n, reason] of ['timed out', 'timed out', 'no address', 'no address'].entries()) {
      await job('send', 'crm', '--value', `{"n":${n}}`, '--id', `job-${n}`, '--unique', '1h')
      await queue('receive', 'crm', '--wait', '60s', '--reject', reason)
    }
    assert.match(
      await job('send', 'crm', '--value', '1', '--id', 'job-0', '--unique', '1h'),
      /nothing was sent: the id job-0 is taken/,
    )
    await until('their dead letters', async () => (await cluster.read('/queues/crm')).body.lag === 0)
    assert.match(
      await job('show', 'crm', 'job-1'),
      /state +dead\n.*attempts +1\n.*timed out\nvalue +\{"n":1\}\n\nits id is taken/s,
    )
    assert.match(await job('list', 'crm', '--state', 'dead', '-n', '2'), /\njob-3 .*\njob-2 .*\n$/)
    assert.match(
      await job('list', 'crm', '--by-reason'),
      /^4 dead jobs\n.* 2 .*no address\n.* 2 .*timed out\n$/s,
    )
    assert.match(
      await queue('redrive', 'crm', '--reason', 'timed', '--dry-run'),
      /^2 dead jobs.*nothing was changed/s,
    )
    assert.match(await job('retry', 'crm', 'job-1'), /was dead, and is available again/)
    assert.match(await job('retry', 'crm', 'job-1'), /is available, so there is nothing to retry/)
    assert.match(await job('remove', 'crm', 'job-1'), /was available, and is removed/)
    assert.match(await queue('redrive', 'crm', '--reason', 'timed'), /^1 job redriven/)
    assert.match(await queue('purge', 'crm', '--dead', '--where', 'n = 3'), /^1 dead job would be dropped/)
    assert.match(await queue('purge', 'crm', '--dead', '--where', 'n = 3', '--yes'), /^1 dead job dropped/)
    assert.deepEqual(
      (await listed('crm', '--state', 'dead')).map(({ id }: { id: string }) => id),
      ['job-2'],
    )
    await refused(/has no job .*"job-9"/, 'job', 'show', 'crm', 'job-9')
    await refused(/need --dead/, 'queue', 'purge', 'crm', '--reason', 'x', '--yes')
  })

  test('dead and completed jobs can be kept for longer than a timer lasts', async () => {
    await refused(/give it a unit, such as 90d/, 'queue', 'create', 'kept', '--dead-age', '90')
    await queue('create', 'kept', '--dead-age', '90d', '--history', '30d')
    const { deadMs, historyMs } = (await json('describe', 'kept')).settings
    assert.deepEqual([deadMs, historyMs], [90 * 86_400_000, 30 * 86_400_000])
  })

  test('limits are changed and pinned, and create says which it has left alone', async () => {
    await queue('create', 'crm', '--rate', '100/s')
    assert.match(await queue('limit', 'crm', '--rate', '1/m', '--pin'), /They are pinned/)
    assert.match(
      await queue('create', 'crm', '--rate', '100/s'),
      /except dmq.share.rate: its limits are pinned/,
    )
    assert.match(await queue('describe', 'crm'), /rate +1\/m.*limits +pinned/s)
    await refused(/give a limit, such as/, 'queue', 'limit', 'crm')
  })

  test('a repeating job is defined, listed, run now, paused and stopped', async () => {
    await queue('create', 'reports')
    const define = ['set', 'reports', 'leap', '--cron', '0 0 29 2 *', '--zone', 'Asia/Tokyo', '--value', '7']
    assert.match(await cron(...define), /is defined\. Its next runs:(\n {2}\d{4}-02-28 15:00:00Z){3}\n$/)
    assert.match(await cron(...define), /is unchanged/)
    await cron('run', 'reports', 'leap')
    assert.match(await queue('receive', 'reports', '--wait', '60s'), / 7\n$/)
    assert.match(await cron('list', 'reports'), /leap +0 0 29 2 \* \(Asia\/Tokyo\) .* 7\n$/)
    await cron('pause', 'reports', 'leap')
    assert.match(await cron('list', 'reports'), /\(Asia\/Tokyo\) +paused .* unfinished +0 +7\n$/)
    assert.equal(JSON.parse(await queue('describe', 'reports', '--json')).schedule.paused, 1)
    assert.match(await cron('resume', 'reports', 'leap'), /leap is resumed/)
    await cron('delete', 'reports', 'leap')
    await refused(/has no repeating job "leap"/, 'cron', 'delete', 'reports', 'leap')
    await refused(/such as "30 2/, 'cron', 'set', 'reports', 'x', '--cron', 'nightly')
  })
})
