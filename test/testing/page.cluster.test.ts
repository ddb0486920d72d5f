import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const root = join(import.meta.dirname, '..', '..')
const page = readFileSync(join(root, 'docs', 'using', 'testing.md'), 'utf8')
const [service, itsTest, ...others] = Array.from(page.matchAll(/```js\n(.*?)```/gs), match => match[1]!)

test('the first example of the page is the one that is run with the packed package', () => {
  const read = (name: string): string => readFileSync(join(root, 'examples', 'node-test', name), 'utf8')
  assert.equal(service, read('billing.mjs'))
  assert.equal(itsTest, read('billing.test.mjs'))
})

test('the other examples of the page run', async () => {
  const file = join(tmpdir(), `dmq-page-${process.pid}.test.mjs`)
  // A slow machine must not look like a queue that is stuck.
  const patient = others.map(code =>
    code.replaceAll(/((?:idle|drained)\('\w+')\)/g, '$1, { withinMs: 150_000 })'),
  )
  // Some examples start a cluster. The others use one that is there.
  const steps = patient.map(code =>
    code.includes('before(')
      ? `let cluster\n${code}`
      : `test('example', async () => {
           ${code.includes('= await startCluster') ? '' : 'const cluster = await startCluster({ topics: { bills: 1 } })'}
           ${code}
           await cluster.stop()
         })`,
  )
  writeFileSync(
    file,
    `import { after, before, beforeEach, describe, test } from 'node:test'
     import { connect } from '${new URL('../../packages/dmq-queue/src/index.ts', import.meta.url)}'
     import { startCluster } from '${new URL('../../src/testing/index.ts', import.meta.url)}'
     ${steps.map(code => `describe('', () => {\n${code}\ntest('last', () => {})\n})`).join('\n')}`,
  )
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  await promisify(execFile)(process.execPath, ['--test', file], { env })
})
