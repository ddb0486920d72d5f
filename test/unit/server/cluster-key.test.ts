import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ClusterKey } from '../../../src/io/cluster-key.ts'
import { readClusterKey, reloadClusterKey } from '../../../src/server/options/cluster-key.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-key-'))
after(() => rmSync(home, { recursive: true }))

const OLD = 'the-key-of-before-0123456789'
const NEW = 'the-key-from-now-on-0123456789'
const file = join(home, 'cluster.key')

/** Commands of the page that write the key file, one for each step. */
const page = readFileSync(join(import.meta.dirname, '../../../docs/operations.md'), 'utf8')
const steps = [...page.matchAll(/^(.* cluster\.key) +# \d\. /gm)].map(([, command]) => command!)

for (const end of ['', '\n', '\n\n'])
  test(`the key is changed as the page says, with files that end in ${JSON.stringify(end)}`, () => {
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
  })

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
