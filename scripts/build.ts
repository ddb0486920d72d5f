// npm run build: compiles src/ to dist/, which the published package runs.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { bundleProgram, bundleTesting, writeConsole } from './bundle.ts'
import { run } from './run.ts'

const root = join(import.meta.dirname, '..')
const types = join(root, 'dist', 'types')

rmSync(join(root, 'dist'), { recursive: true, force: true })
const status = run('tsc', ['-p', 'tsconfig.build.json'])
if (status !== 0) process.exit(status)
await bundleProgram()
await bundleTesting()
await writeConsole()

// Both entry points of dmq/testing, `import` and `require`, have types of their own.
for (const name of ['index', 'global', 'types']) {
  const text = readFileSync(join(types, 'testing', `${name}.d.ts`), 'utf8')
  const target = join(root, 'dist', 'testing', name)
  writeFileSync(`${target}.d.ts`, text)
  writeFileSync(`${target}.d.cts`, text.replaceAll("/types.ts'", "/types.cts'"))
}
rmSync(types, { recursive: true })
