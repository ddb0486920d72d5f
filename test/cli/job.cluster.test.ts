// `test/queue-client/one-view-changes.cluster.test.ts` runs the commands on jobs of each library in each state.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import * as bullmq from 'bullmq'
import type { Command } from 'commander'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { createProgram } from '../../src/program.ts'
import { Application } from '../bullmq/application.ts'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

let cluster: InnerCluster
before(async () => {
  cluster = await InnerCluster.start()
})
after(() => cluster?.[Symbol.asyncDispose]())

const run = (line: string) => runDmq(cluster.url, '', [...line.split(' '), '--timeout', '120s'])
async function dmq(line: string): Promise<string> {
  const { code, out, err } = await run(line)
  assert.equal(code, 0, err)
  return out
}

const withInner = (command: Command): Command[] => [command, ...command.commands.flatMap(withInner)]

test('help: dmq queue lists only what concerns a queue, and the connection comes last in every command', () => {
  const commands = withInner(createProgram())
  const listed = commands.find(one => one.name() === 'queue')!.helpInformation()
  assert.equal(
    listed
      .split('Commands:')[1]!
      .match(/(?<=^ {2})[a-z-]+/gm)!
      .join(' '),
    'create list describe pause resume limit keys set-key redrive replay purge receive delete help',
  )
  for (const command of commands.filter(({ options }) =>
    options.some(({ long }) => long === '--bootstrap'),
  )) {
    const [, connection] = command.helpInformation().split('Connection options:')
    const flags = connection!.match(/(?<=^ {2}(-\w, )?)--[a-z-]+/gm)
    assert.deepEqual(
      flags,
      ['--ca-file', '--tls-dir', '--bootstrap', '--services', '--timeout'],
      command.name(),
    )
  }
})

test('a queue of BullMQ is found by its own name, unless a queue has that name', async () => {
  await dmq('queue create mails_x2escheduled --attempts 100')
  await dmq('job send mails.scheduled --value 1 --name welcome')
  assert.match(await dmq('job list mails.scheduled'), / welcome +available /)
  await dmq('explain queue mails.scheduled')

  await dmq('queue create a-_x2db --attempts 100')
  assert.match(await dmq('queue describe a--b'), /^queue +a--b\nkind +BullMQ/)
  await cluster.write('POST', '/queues', { name: 'a--b' })
  assert.match(await dmq('queue describe a--b'), /^queue +a--b\nstate /)
  assert.match((await run('job list {none}')).err, /there is no queue "\{none\}"/)
})

test('job list has pages, and shows text as text', async () => {
  await dmq('queue create pages')
  for (const n of [1, 2]) await dmq(`job send pages --value ${n} --name a\x1b[2J --id job-${n} --delay ${n}h`)
  const { out, err } = await run('job list pages -n 1')
  assert.match(out, /\njob-1 +a\\u001b\[2J +scheduled .*\n$/)
  assert.match(await dmq(`job list pages ${/--after \S+/.exec(err)![0]}`), /^ID.*\njob-2 .*\n$/)
})

test('job remove changes many jobs only with --yes, and takes either a job or a filter', async () => {
  await dmq('queue create many')
  await dmq('job send many --value 1')
  await dmq('job send many --value 2 --delay 1h')
  assert.match(await dmq('job remove many --state all'), /^2 jobs would be removed\n\nnothing was changed/)
  for (const line of [
    'job remove many --yes',
    'job remove many 0:0 --state all',
    'job retry many --state running',
  ])
    assert.equal((await run(line)).code, 2, line)
  assert.equal(await dmq('job remove many --state all --yes'), '2 jobs removed\n')
  assert.equal(await dmq('job list many'), 'none\n')
})

test('job wait ends with its job, whether that completes or fails', async () => {
  await dmq('queue create waits')
  for (const id of ['mail', 'report']) await dmq(`job send waits --value 1 --id ${id}`)
  const waits = [run('job wait waits mail'), run('job wait waits report')]
  await dmq('queue receive waits --wait 60s --accept')
  await dmq('queue receive waits --wait 60s --reject late')
  const [completed, failed] = await Promise.all(waits)
  assert.deepEqual([completed!.code, completed!.out], [0, 'the job has completed without a result\n'])
  assert.deepEqual([failed!.code, failed!.err], [1, 'dmq: JOB_FAILED: the job has failed: late\n'])
})

test('job wait goes on at another storage node when its own stops', async t => {
  await using own = await InnerCluster.start(3)
  await own.dmq('queue', 'create', 'waits')
  await own.dmq('job', 'send', 'waits', '--value', '1', '--id', 'report')
  const isWaiting = Promise.withResolvers<number>()
  for (const [i, { jobs }] of own.nodes.running.entries()) {
    const events = jobs.leaders.events.bind(jobs.leaders)
    t.mock.method(jobs.leaders, 'events', (...given: Parameters<typeof events>) => {
      if (given[1].waitMs > 0) isWaiting.resolve(i + 1)
      return events(...given)
    })
  }
  const waited = runDmq(own.url, '', ['job', 'wait', 'waits', 'report', '--timeout', '120s'])
  await own.kill(await Promise.race([isWaiting.promise, waited.then(({ err }) => assert.fail(err))]))
  await own.dmq('queue', 'receive', 'waits', '--wait', '60s', '--accept')
  const { code, out, err } = await waited
  assert.deepEqual([code, out, err], [0, 'the job has completed without a result\n', ''])
})

test('dmq cron lists and deletes a job scheduler of BullMQ, by the name of its queue', async t => {
  const app = new Application(bullmq, dmqBackend({ urls: cluster.storage[0]!.url, timeoutMs: 150_000 }))
  t.after(() => app.close())
  const queue = app.queue('{video}') as bullmq.Queue
  await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *' })
  assert.match(await dmq('cron list {video}'), /\nyearly +0 0 1 1 \* \(its workers' zone\) /)
  await dmq('cron delete {video} yearly')
  assert.deepEqual(await queue.getJobSchedulers(), [])
})

test('dmq queue receive names a job by its id', async () => {
  await dmq('queue create invoices')
  await dmq('job send invoices --id invoice-7 --value 7')
  assert.match(
    await dmq('queue receive invoices --wait 60s'),
    /^ID +ATTEMPT +KEY +VALUE\ninvoice-7 +1 +- +7\n$/,
  )
})

test('dmq explain says of a queue that does not exist how to list the queues', async () => {
  await assert.rejects(dmq('explain queue paymnts'), /there is no queue .*paymnts.*dmq queue list/)
  await assert.rejects(dmq('explain group paymnts'), /there is no consumer group paymnts/)
})

test('dmq cron sets, lists, runs, pauses, resumes and deletes a repeating job', async () => {
  await dmq('queue create reports')
  await dmq('cron set reports yearly --cron @yearly --value 7')
  await dmq('cron pause reports yearly')
  assert.match(await dmq('cron list reports'), /\nyearly .* paused /)
  await dmq('cron resume reports yearly')
  await dmq('cron run reports yearly')
  assert.match(await dmq('queue receive reports --wait 60s'), / 7\n$/)
  await dmq('cron delete reports yearly')
  assert.equal(await dmq('cron list reports'), 'there are no repeating jobs\n')
})

test('a change of many jobs at a second queue leaves the first queue and the delayed records of their topic', async () => {
  await dmq('queue create first')
  await dmq('queue create second --topic first')
  await dmq('job send first --value 1 --id later --delay 1h')
  await dmq('produce first --value 2 --delay 1h')
  await dmq('produce first --value 3')
  for (const name of ['first', 'second'])
    await until(`${name} has the event`, async () => / available /.test(await dmq(`job list ${name}`)))
  const countDelayed = async () => (await cluster.read('/schedules/first.scheduled')).body.count
  const delayed = await countDelayed()
  assert.match(await dmq('job retry second --state scheduled'), /^0 jobs retried/)
  assert.match(await dmq('job remove second --search later'), /^0 jobs would be removed/)
  assert.match(await dmq('job remove second --state all'), /^1 job would be removed/)
  assert.match(await dmq('job remove second --state all --yes'), /^1 job removed/)
  assert.match(await dmq('job list first'), / available .*\nlater +scheduled /s)
  assert.deepEqual([delayed > 0, await countDelayed()], [true, delayed])
})

test('dmq topic delayed lists and cancels the delayed records of a topic, and no job of its queue', async () => {
  await dmq('queue create notes')
  await dmq('job send notes --value 1 --id job --delay 1h')
  for (const n of [2, 3, 4]) await dmq(`produce notes --value ${n} --delay ${n}h`)
  const { count, records } = JSON.parse(await dmq('topic delayed notes --json'))
  assert.deepEqual([count, records.map(({ value }: any) => value)], [3, ['2', '3', '4']])
  assert.match((await run('topic delayed notes --cancel job')).err, /no delayed record with the id "job"/)
  await dmq(`topic delayed notes --cancel=${records[0].id}`)
  assert.match(await dmq('topic delayed notes --cancel-all'), /^2 delayed records would be cancelled/)
  assert.equal(await dmq('topic delayed notes --cancel-all --yes'), '2 delayed records cancelled\n')
  assert.equal(await dmq('topic delayed notes'), 'notes has 0 delayed records\n')
  assert.match(await dmq('job list notes'), /^job +scheduled /m)
})

test('the deletion of a queue does not take the delayed records of a topic that stays', async () => {
  await dmq('queue create shared')
  await dmq('queue create reader --topic shared')
  await dmq('produce shared --value 1 --delay 1h')
  assert.match((await run('queue delete shared --yes')).err, /would lose its 1 delayed record/)
  await dmq('topic delayed shared --cancel-all --yes')
  assert.match(await dmq('queue delete shared --yes'), /topics that stay: shared/)
})
