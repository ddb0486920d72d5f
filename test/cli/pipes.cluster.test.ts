import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { buffer } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { main } from '../harness/program.ts'

let cluster: InnerCluster
before(async () => {
  cluster = await InnerCluster.start()
})
after(() => cluster[Symbol.asyncDispose]())

async function piped(input: string | Buffer, ...args: string[]): Promise<string> {
  const { code, out, err } = await runDmq(cluster.url, input, args)
  assert.equal(code, 0, err)
  return out
}
const valuesOf = (topic: string) =>
  buffer(spawn(process.execPath, [main, 'consume', topic, '--values', '--bootstrap', cluster.url]).stdout)

test('lines in UTF-16 with their mark are the same records as in UTF-8', async () => {
  await cluster.dmq('topic', 'create', 'marked')
  const little = Buffer.from('\ufeffKöln\r\nзелёные\u010a', 'utf16le')
  for (const bytes of [little, Buffer.from(little).swap16()]) await piped(bytes, 'produce', 'marked')
  assert.equal(`${await valuesOf('marked')}`, 'Köln\nзелёные\u010a\n'.repeat(2))
})

test('a pipe gets the bytes of a value, and an empty line for none', async () => {
  await cluster.dmq('topic', 'create', 'bytes')
  await piped(Buffer.from('Köln\n', 'latin1'), 'produce', 'bytes')
  await piped('{"value":null}\n{"value":"-"}', 'produce', 'bytes', '--records')
  assert.deepEqual(await valuesOf('bytes'), Buffer.from('Köln\n\n-\n', 'latin1'))
})

test('job send: --json changes only the output, and a JSON array is not taken for one job', async () => {
  await cluster.dmq('queue', 'create', 'mails')
  assert.equal(JSON.parse(await piped('{"value":1}', 'job', 'send', 'mails', '--json')).written, 1)
  await piped('{"value":"2"}', 'job', 'send', 'mails', '--records')
  const { code, err } = await runDmq(cluster.url, '[3,4]', ['job', 'send', 'mails'])
  assert.deepEqual([code, /it is a JSON array\. jq -c/.test(err)], [1, true])
  await piped('[5,6]', 'job', 'send', 'mails', '--text')
  const jobs = JSON.parse(
    await piped('', 'queue', 'receive', 'mails', '--max', '5', '--wait', '60s', '--json'),
  )
  assert.deepEqual(
    jobs.map(({ value }: { value: string }) => value),
    ['{"value":1}', '2', '[5,6]'],
  )
})

test('job wait finds a job whose id has a tab', async () => {
  await cluster.dmq('queue', 'create', 'tabs')
  await piped('', 'job', 'send', 'tabs', '--value', '1', '--id', 'a\tb')
  await piped('', 'queue', 'receive', 'tabs', '--wait', '60s', '--accept')
  assert.match(await piped('', 'job', 'wait', 'tabs', 'a\tb'), /has completed/)
})
