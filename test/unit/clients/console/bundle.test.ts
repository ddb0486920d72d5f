import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bundleConsole } from '../../../../src/server/console/bundle.ts'

/** The bundler refuses an import of `node:*`, but takes these for globals of the browser. It shortens all other names. */
const GLOBAL_OF_NODE = /.{0,60}(?<![\w$.])(Buffer|process|global|setImmediate)(\.\w|\().{0,60}/

test('the bundle of the console uses no global of Node', async () => {
  const [, script] = [...(await bundleConsole())].find(([name]) => name.endsWith('.js'))!
  assert.equal(GLOBAL_OF_NODE.exec(new TextDecoder().decode(script))?.[0], undefined)
})
