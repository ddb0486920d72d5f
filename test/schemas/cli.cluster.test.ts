import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { runDmq } from '../harness/cli.ts'
import { optional, order } from './registry-client.ts'
import { ORDER, SHAPES } from './shop.ts'

describe('dmq schema, and dmq produce and consume with schemas', () => {
  let cluster: Cluster
  let folder: string

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'dmq-schemas-'))
    cluster = await startCluster()
  })
  after(async () => {
    rmSync(folder, { recursive: true })
    await cluster?.stop()
  })

  const run = (args: readonly string[], input = '') => runDmq(cluster.restUrl, input, args)

  async function dmq(...args: string[]): Promise<string> {
    const { code, out, err } = await run(args)
    assert.equal(code, 0, err)
    return out
  }

  function file(name: string, content: unknown): string {
    writeFileSync(
      join(folder, name),
      typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content, null, 2),
    )
    return join(folder, name)
  }

  for (const { type, text, reference } of SHAPES)
    test(`${type}: a file with a reference is registered, and JSON goes in and comes out`, async () => {
      const [topic, ending] = [type.toLowerCase(), type === 'PROTOBUF' ? 'proto' : 'json']
      await cluster.createTopic(topic)
      await dmq('schema', 'register', `${topic}.customer`, file(`customer.${ending}`, reference.text))
      const args = [
        'schema',
        'register',
        `${topic}-value`,
        file(`order.${ending}`, text),
        '--reference',
        `${reference.name}=${topic}.customer`,
      ]
      const { id, schemaType } = JSON.parse(await dmq(...args, '--json'))
      assert.equal(schemaType, type)

      const json = JSON.stringify(ORDER)
      const { code, err } = await run(
        ['produce', topic, '--schema', 'latest'],
        `\ufeff${json}\r\n\r\n{"id":"seven","tags":[],"customer":{"name":""}}\n${json}\n`,
      )
      assert.equal(code, 1)
      assert.match(err, /line 3: the value does not fit its schema: .*\bid\b.*1 record written before/)
      await dmq('produce', topic, '--schema', `${id}`, '--value', JSON.stringify({ ...ORDER, id: 8 }))
      assert.equal(
        await dmq('consume', topic, '--decode', '--values', '--where', 'id = 7 and customer.name = "Shop 1"'),
        `${json}\n`,
      )
      assert.match(
        await dmq('consume', topic, '--decode', '-n', '1'),
        new RegExp(`"Shop 1"}} \\(${topic}-value v1, id ${id}\\)\n$`),
      )
      assert.doesNotMatch(await dmq('consume', topic, '--json'), /decoded/)
    })

  test('a key has a schema of its own, and a Protobuf message is chosen by its name', async () => {
    await cluster.createTopic('keyed')
    await dmq('schema', 'register', 'keyed-key', file('key.avsc', '"string"'))
    await dmq(
      'schema',
      'register',
      'keyed-value',
      file('two.proto', 'syntax = "proto3"; message A {} message B { int64 n = 1; }'),
    )
    await dmq(
      'produce',
      'keyed',
      '--key-schema',
      'latest',
      '--schema',
      'latest',
      '--message',
      'B',
      '--key',
      '17',
      '--value',
      '{"n":9223372036854775807}',
    )
    await cluster.produce('keyed', { key: Buffer.alloc(5), value: 'text' })
    assert.match(
      await dmq('consume', 'keyed', '--decode'),
      /"17" \(keyed-key v1, id \d+\) {2}{"n":"9223372036854775807"} .*\n.*0x0000000000 \(the registry has no schema 0\) {2}text\n$/,
    )
  })

  test('check exits with 0 only for what would be registered, and names the field', async () => {
    const first = file('first.avsc', order())
    assert.match(await dmq('schema', 'check', 'checked-value', first), /has no version yet/)
    await dmq('schema', 'register', 'checked-value', first)
    assert.match(
      await dmq('schema', 'check', 'checked-value', file('good.avsc', order(optional('note')))),
      /is compatible with checked-value \(BACKWARD\)/,
    )
    for (const verb of ['check', 'register']) {
      const bad = await run([
        'schema',
        verb,
        'checked-value',
        file('bad.avsc', order({ name: 'note', type: 'string' })),
      ])
      assert.equal(bad.code, 1)
      assert.match(
        bad.err,
        /bad\.avsc is incompatible with checked-value: Order\.note: version 1 lacks this field, and in the new schema it has no default/,
      )
    }
    assert.match(
      (await run(['schema', 'check', 'other', file('cut.avsc', '{\n"type": }')])).err,
      /cut\.avsc: .*line 2/,
    )
    assert.match((await run(['schema', 'check', 'other', join(folder, 'none')])).err, /none cannot be read/)
  })

  test('a file is the same schema however an editor saves it', async () => {
    const text = `// Orders\n${JSON.stringify({ ...order(), doc: 'ä' }, null, 2)}\n`
    const forms = [text, `\ufeff${text.replaceAll('\n', '\r\n')}`, Buffer.from(`\ufeff${text}`, 'utf16le')]
    for (const form of forms)
      assert.match(
        await dmq('schema', 'register', 'saved', file('saved.avsc', form)),
        /is version 1 of saved/,
      )
    assert.match(
      (await run(['schema', 'register', 'saved', file('saved.avsc', Buffer.from(text, 'latin1'))])).err,
      /not UTF-8/,
    )
  })

  test('subjects are listed, printed, configured and deleted', async () => {
    const text = '// \u001b[2J\nmessage A {\n}\n'
    const { id } = JSON.parse(await dmq('schema', 'register', 'zz', file('a.proto', text), '--json'))
    assert.match(
      await dmq('schema', 'list', '--prefix', 'zz'),
      new RegExp(`^SUBJECT +VERSION +ID +FORMAT\nzz +1 +${id} +PROTOBUF\n$`),
    )
    for (const args of [['zz'], ['zz', '1'], ['--id', `${id}`]])
      assert.equal(await dmq('schema', 'get', ...args), text.replace('\u001b', '\\u001b'))
    assert.match(
      await dmq('schema', 'config', 'zz', '--compatibility', 'full', '--mode', 'READONLY'),
      /^compatibility +FULL\nmode +READONLY\n$/,
    )
    assert.match(await dmq('schema', 'config'), /BACKWARD\nmode +READWRITE/)
    assert.match(
      await dmq('schema', 'config', 'zz', '--compatibility', 'default', '--mode', 'default'),
      /BACKWARD\nmode +READWRITE/,
    )
    for (const args of [
      ['delete', 'zz', '..'],
      ['config', '', '--compatibility', 'NONE'],
    ])
      assert.equal((await run(['schema', ...args])).code, 2)
    assert.equal(await dmq('schema', 'delete', 'zz'), '1 version soft-deleted: 1\n')
    assert.match(await dmq('schema', 'list', '--prefix', 'zz', '--deleted'), /PROTOBUF, deleted/)
    assert.equal(await dmq('schema', 'delete', 'zz', '1', '--permanent'), '1 version removed: 1\n')
  })
})
