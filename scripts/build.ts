// npm run build: compiles src/ to dist/, which the server's package runs, and each library to the dist/ of its package.

import { copyFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { bundleProgram, bundleTesting, writeConsole } from './bundle.ts'
import { BULLMQ_FOLDER, bundleBullMq, bundleQueue, QUEUE_FOLDERS } from './bundle-libraries.ts'
import { billOfMaterials, bundledPackages, licencesOf } from './bundled-packages.ts'
import { writeDeclarations } from './declarations.ts'
import { wholeOpenApi } from './open-api.ts'
import { run } from './run.ts'

const root = join(import.meta.dirname, '..')
const dist = join(root, 'dist')
const types = join(dist, 'types')

for (const folder of [dist, ...QUEUE_FOLDERS, BULLMQ_FOLDER]) rmSync(folder, { recursive: true, force: true })
const status = run('tsc', ['-p', 'tsconfig.build.json'])
if (status !== 0) process.exit(status)
const bundled = bundledPackages(await bundleProgram({ sourcemap: true }))
writeFileSync(join(dist, 'THIRD-PARTY-LICENSES.txt'), licencesOf(bundled))
writeFileSync(join(dist, 'bom.cdx.json'), `${JSON.stringify(billOfMaterials(bundled), null, 2)}\n`)
writeFileSync(join(dist, 'openapi.json'), await wholeOpenApi())
for (const name of ['dmq-queue', 'dmq-bullmq'])
  copyFileSync(join(root, 'LICENSE'), join(root, 'packages', name, 'LICENSE'))
copyFileSync(join(root, 'docs/reference/dmq-queue.md'), join(root, 'packages/dmq-queue/REFERENCE.md'))
await bundleTesting({ sourcemap: true })
await bundleQueue()
await bundleBullMq()
await writeConsole()

writeDeclarations(join(types, 'src/testing'), ['index', 'global'], join(dist, 'testing'))
for (const folder of QUEUE_FOLDERS)
  writeDeclarations(join(types, 'packages/dmq-queue/src'), ['index'], folder)
writeDeclarations(join(types, 'packages/dmq-bullmq/src'), ['index'], BULLMQ_FOLDER)
// It exports nothing, but it may be an application's only import, and must then give BullMQ's jobs the option `group`.
writeFileSync(join(BULLMQ_FOLDER, 'register.d.ts'), "import './types.js'\n")
writeFileSync(join(BULLMQ_FOLDER, 'register.d.cts'), "import './types.cjs'\n")
rmSync(types, { recursive: true })
