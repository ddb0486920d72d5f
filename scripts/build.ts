// npm run build: compiles src/ to dist/, which the server's package runs, and to the packages of the libraries.

import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  BULLMQ_FOLDER,
  bundleBullMq,
  bundleProgram,
  bundleQueue,
  bundleTesting,
  QUEUE_FOLDERS,
  writeConsole,
} from './bundle.ts'
import { bundledPackages, licencesOf } from './bundled-packages.ts'
import { run } from './run.ts'

const root = join(import.meta.dirname, '..')
const types = join(root, 'dist', 'types')

rmSync(join(root, 'dist'), { recursive: true, force: true })
const status = run('tsc', ['-p', 'tsconfig.build.json'])
if (status !== 0) process.exit(status)
const inputs = await bundleProgram()
writeFileSync(join(root, 'dist', 'THIRD-PARTY-LICENSES.txt'), licencesOf(bundledPackages(inputs)))
for (const name of ['dmq-queue', 'dmq-bullmq'])
  copyFileSync(join(root, 'LICENSE'), join(root, 'packages', name, 'LICENSE'))
copyFileSync(join(root, 'docs/reference/dmq-queue.md'), join(root, 'packages/dmq-queue/REFERENCE.md'))
await bundleTesting()
await bundleQueue()
await bundleBullMq()
await writeConsole()

const DECLARED = [
  { room: 'testing', folder: join(root, 'dist', 'testing'), names: ['index', 'global', 'types'] },
  ...QUEUE_FOLDERS.map(folder => ({
    room: 'clients/queue-library',
    folder,
    names: ['index', 'types', 'errors', 'verdicts'],
  })),
  {
    room: 'clients/bullmq-backend',
    folder: BULLMQ_FOLDER,
    names: ['index', 'types', 'names', 'move-from-redis', 'move/any-queue', '../queue-library/types'],
  },
]
// Both entry points of a library, `import` and `require`, have types of their own.
for (const { room, folder, names } of DECLARED)
  for (const name of names) {
    // Types of another room or folder lie beside the own ones.
    const flat = (path: string): string =>
      path.replaceAll('../queue-library/', './queue-').replaceAll('move/', 'move-')
    const text = flat(readFileSync(join(types, room, `${name}.d.ts`), 'utf8'))
    const target = join(folder, flat(name))
    writeFileSync(`${target}.d.ts`, text)
    writeFileSync(`${target}.d.cts`, text.replaceAll(/('\.\/[\w-]+)\.ts'/g, "$1.cts'"))
  }
// It exports nothing, but it may be an application's only import, and must then give BullMQ's jobs the option `group`.
writeFileSync(join(BULLMQ_FOLDER, 'register.d.ts'), "import './types.js'\n")
writeFileSync(join(BULLMQ_FOLDER, 'register.d.cts'), "import './types.cjs'\n")
rmSync(types, { recursive: true })
