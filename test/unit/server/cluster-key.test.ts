import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { reloadClusterKey } from '../../../src/server/options/cluster-key.ts'
import { authorize, ClusterKey } from '../../../src/shared/io/cluster-key.ts'
import { readClusterKey } from '../../../src/shared/io/cluster-key-file.ts'
import { needsPosix } from '../../harness/platform.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-key-'))
after(() => rmSync(home, { recursive: true }))

const OLD = 'the-key-of-before-0123456789'
const NEW = 'the-key-from-now-on-0123456789'
const file = join(home, 'cluster.key')

/** Commands of the page that write the key file, one for each step. */
const page = readFileSync(join(import.meta.dirname, '../../../docs/operating/security.md'), 'utf8')
const steps = [...page.matchAll(/^(.* cluster\.key) +# \d\. /gm)].map(([, command]) => command!)

for (const end of ['', '\n', '\n\n'])
  test(
    `the key is changed as the page says, with files that end in ${JSON.stringify(end)}`,
    needsPosix('sh'),
    () => {
      writeFileSync(join(home, 'old.key'), OLD + end)
      writeFileSync(join(home, 'new.key'), NEW + end)
      const read = steps.map(command => {
        execFileSync('sh', ['-c', command], { cwd: home })
        const key = readClusterKey(file, null)!
        const accepted = [OLD, NEW].filter(secret => key.verify(new ClusterKey(secret).prove('x'), 'x'))
        return [key.count, accepted, key.prove('x') === new ClusterKey(NEW).prove('x')]
      })
      assert.deepEqual(read, [
        [2, [OLD, NEW], false],
        [2, [OLD, NEW], true],
        [1, [NEW], true],
      ])
    },
  )

test('a node says how many keys it has read again', () => {
  const key = new ClusterKey(OLD)
  const reloadWith = (content: string): string => {
    writeFileSync(file, content)
    let line = ''
    reloadClusterKey(key, { clusterKeyFile: file, clusterKey: null }, (_level, event, text) => {
      line = `${event} ${text}`
    })
    return line
  }
  assert.match(reloadWith(`${OLD}\n${NEW}`), /^key\.reloaded .*: 2 cluster keys$/)
  assert.match(reloadWith(OLD + NEW), /^key\.reloaded .*: 1 cluster key$/)
})

test('cluster key: comments and blank lines are no keys, and a proof by a comment is refused', () => {
  const comment = '# DMQ cluster key, production'
  writeFileSync(file, `${comment}\n${' '.repeat(20)}\n${NEW}\n`)
  const key = readClusterKey(file, null)!
  assert.deepEqual([key.count, key.prove('x')], [1, new ClusterKey(NEW).prove('x')])

  assert.equal(key.verify(new ClusterKey(comment).prove('x'), 'x'), false)

  writeFileSync(file, comment)
  assert.throws(() => readClusterKey(file, null), /has only comments/)
  assert.throws(() => readClusterKey(null, ' '.repeat(20)), /has 0 characters/)
})

test('cluster key: a placeholder is refused, and a random key with the same characters is not', () => {
  const name = 'CLUSTER_KEY_FROM_VAULT'
  for (const given of [
    `\${${name}}`,
    `prod-\${${name}:none}`,
    `$${name}`,
    `$(cat ${name})`,
    `{{ .Values.${name} }}`,
    `%${name}%`,
    '<your cluster key>',
  ])
    assert.throws(() => readClusterKey(null, given), /is a placeholder/, given)
  for (const given of ['#aB3$x{}9%kq<Lw0pZ', '$2aB3x9kqLw0pZ7mN'])
    assert.equal(readClusterKey(null, given)!.count, 1)
})

test('cluster key: one that is given as the name of its file is not printed', () => {
  assert.throws(
    () => readClusterKey(NEW, null),
    (error: Error) => /looks like a key/.test(error.message) && !error.message.includes(NEW),
  )
})

test('blank space around a key, and any line ends, change no key', () => {
  const [first, second] = ['first-key-0123456789', 'second-key-0123456789']
  const proofOf = (text: string) => {
    const key = readClusterKey(null, text)!
    return [key.count, authorize(key, 1, { method: 'GET', path: '/', body: '' })]
  }
  for (const between of [' \n ', '\r', '\t\r\n'])
    assert.deepEqual(proofOf(first + between + second), proofOf(`${first}\n${second}`))
})
