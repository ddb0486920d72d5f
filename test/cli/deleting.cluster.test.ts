import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { runCommand, runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'

let cluster: any
let dmq: any
let admin: any
before(async () => {
  cluster = await InnerCluster.start()
  dmq = connect({ urls: cluster.url })
  admin = new Kafka({
    brokers: cluster.nodes.addresses,
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
  }).admin()
  await admin.connect()
})
after(async () => {
  await admin.disconnect()
  await dmq.close()
  await cluster[Symbol.asyncDispose]()
})

const run = (...args: string[]) => runCommand(args, { env: { DMQ_BOOTSTRAP: cluster.url, NO_COLOR: '1' } })
async function must(...args: string[]): Promise<string> {
  const { code, out, err } = await run(...args)
  assert.equal(code, 0, err)
  return out
}
async function refused(text: RegExp, ...args: string[]): Promise<void> {
  const { code, err } = await run(...args)
  assert.notEqual(code, 0, args.join(' '))
  assert.match(err, text)
}
const configOf = async (topic: string) => JSON.parse(await must('topic', 'describe', topic, '--json')).config
const topics = async (part: string) =>
  (await admin.listTopics()).filter((name: string) => name.includes(part)).sort()

test('the log of a queue outlives topic delete, a change of its target, and the same over the protocol of Kafka', async () => {
  const mails = await dmq.createQueue('mails')
  await mails.send('a mail')
  await refused(/stores the jobs, results, .* in \d+ records?\..*--yes/, 'topic', 'delete', 'mails.scheduled')
  await refused(/stores the dead letters of a queue/, 'topic', 'delete', 'dlq.mails')
  await refused(/stores the events of the queue mails/, 'topic', 'delete', 'mails')
  await refused(
    /stores the jobs of a queue/,
    'topic',
    'alter',
    'mails.scheduled',
    '--reset',
    'dmq.schedule.target',
  )
  assert.equal(
    (await fetch(`${cluster.url}/api/v1/metadata/topics/mails.scheduled`, { method: 'DELETE' })).status,
    409,
  )
  await assert.rejects(admin.deleteTopics({ topics: ['mails.scheduled'] }))
  await assert.rejects(
    admin.deleteTopicRecords({ topic: 'mails.scheduled', partitions: [{ partition: 0, offset: '-1' }] }),
  )
  await assert.rejects(
    admin.alterConfigs({ resources: [{ type: 2, name: 'mails.scheduled', configEntries: [] }] }),
  )
  assert.equal((await mails.jobs()).length, 1)

  await must('topic', 'delete', 'mails.scheduled', '--yes')
  assert.deepEqual(await topics('mails'), ['dlq.mails', 'mails'])
})

test('a shorter retention names the records that it takes, and needs --yes if there are some', async () => {
  await must('topic', 'create', 'ledger', '-c', 'retention.ms=-1')
  const lines = `{"value":"old","timestamp":${Date.now() - 10 * 86_400_000}}\n{"value":"new"}`
  await cluster.caughtUp()
  const produced = await runDmq(cluster.url, lines, ['produce', 'ledger', '--json'])
  assert.equal(produced.code, 0, produced.err)
  await refused(
    /ledger: up to 1 record from before .*\n.*--yes/,
    'topic',
    'alter',
    'ledger',
    '-c',
    'retention.ms=1d',
  )
  await refused(/ledger: up to 1 record/, 'queue', 'create', 'ledger', '--topic-config', 'retention.ms=1d')
  await refused(/ledger: up to 1 record/, 'topic', 'alter', 'ledger', '--reset', 'retention.ms')
  await refused(/ledger: up to .* of its oldest/, 'topic', 'alter', 'ledger', '-c', 'retention.bytes=1')
  await refused(
    /ledger: all but the newest record/,
    'topic',
    'alter',
    'ledger',
    '-c',
    'cleanup.policy=compact',
  )
  await refused(/ledger: up to .* of its oldest/, 'config', 'set', 'log.retention.bytes=1')
  for (const command of [
    ['topic', 'alter', 'ledger', '-c'],
    ['topic', 'create', 'other', '-c'],
    ['queue', 'create', 'other', '--topic-config'],
    ['config', 'set'],
  ])
    await refused(/The value is empty/, ...command, 'retention.ms=')
  assert.equal((await configOf('ledger'))['retention.ms'], '-1')

  await must('topic', 'alter', 'ledger', '-c', 'retention.ms=30d')
  await must('topic', 'alter', 'ledger', '-c', 'retention.ms=1d', '--yes')
  assert.equal((await configOf('ledger'))['retention.ms'], '86400000')
})

test('queue delete leaves a dead-letter topic that was there before the queue', async () => {
  await must('topic', 'create', 'dlq.pay')
  await dmq.createQueue('pay')
  await cluster.caughtUp()
  assert.match(await must('queue', 'delete', 'pay', '--yes'), /dlq.pay is older than the queue/)
  assert.deepEqual(await topics('pay'), ['dlq.pay'])
})

test('queue delete leaves a topic that was there before the queue, or that a group reads', async () => {
  await must('topic', 'create', 'older')
  for (const name of ['older', 'shared', 'own']) await dmq.createQueue(name)
  await cluster.caughtUp()
  await must('group', 'reset-offsets', 'billing', '--to', 'earliest', '--topic', 'shared', '--yes')

  assert.match(await must('queue', 'delete', 'older'), /older is older than the queue/)
  assert.match(await must('queue', 'delete', 'shared'), /shared is read by billing/)
  for (const name of ['older', 'shared', 'own']) await must('queue', 'delete', name, '--yes')
  assert.deepEqual(
    [await topics('older'), await topics('shared'), await topics('own')],
    [['older'], ['shared'], []],
  )
})

test('a retry by a filter leaves a scheduled job alone, unless its state is named', async () => {
  const accounts = await dmq.createQueue('accounts')
  await accounts.send('close', { key: 'acme', delay: '30d' })
  for (const state of [[], ['--state', 'all'], ['--state', 'unfinished']])
    assert.match(await must('job', 'retry', 'accounts', '--key', 'acme', ...state), /^0 jobs/)
  assert.equal((await accounts.counts()).scheduled, 1)
  assert.match(await must('job', 'retry', 'accounts', '--key', 'acme', '--state', 'scheduled'), /^1 job /)
  await refused(/It is empty/, 'job', 'remove', 'accounts', '--search', '', '--yes')
})

test('a selector that is undefined is refused in every call', async () => {
  const exports = await dmq.createQueue('exports')
  await exports.send(1, { key: 'acme' })
  const calls = {
    jobs: ['state', 'key', 'name', 'search', 'reason', 'where'],
    purge: ['state', 'key'],
    keys: ['search'],
  }
  for (const [call, selectors] of Object.entries(calls))
    for (const name of selectors)
      await assert.rejects(async () => exports[call]({ [name]: undefined }), {
        code: 'INVALID_ARGUMENT',
        message: new RegExp(`^${name} is undefined`),
      })
  assert.equal((await exports.counts()).available, 1)
})

test('cron set keeps what it is not given, and a limit of an operator outlasts the start of an application', async () => {
  await dmq.createQueue('reports')
  await must(
    'cron',
    'set',
    'reports',
    'daily',
    '--cron',
    '30 2 * * *',
    '--zone',
    'Europe/Berlin',
    '--value',
    '{"kind":"sales\\n"}',
    '-k',
    'acme',
    '-H',
    'a=b',
    '--overlap',
    'allow',
  )
  await must('cron', 'set', 'reports', 'daily', '--cron', '30 3 * * *')
  const [{ cron, zone, overlap, job }] = JSON.parse(await must('cron', 'list', 'reports', '--json'))
  assert.deepEqual(
    [cron, zone, overlap, job.key, JSON.parse(job.value), job.headers],
    ['30 3 * * *', 'Europe/Berlin', 'allow', 'acme', { kind: 'sales\n' }, [{ name: 'a', value: 'b' }]],
  )

  await must('queue', 'limit', 'reports', '--max-running', '1')
  await dmq.createQueue('reports', { maxRunning: 50 })
  assert.equal(
    JSON.parse(await must('config', 'list', '--group', 'reports', '--json'))['dmq.share.max.running'],
    '1',
  )
})
