// Checks the libraries against the types of Node 20. Their types also lead to files of the server, which may use all of Node 24.
// So only errors in the files that are bundled count.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from '../test/harness/program.ts'
import { bundleBullMq, bundleQueue } from './bundle.ts'
import { PROGRAMS } from './run.ts'

const folder = mkdtempSync(join(tmpdir(), 'dmq-node-20-'))
const bundled = new Set([...(await bundleQueue([folder])), ...(await bundleBullMq(folder))])
rmSync(folder, { recursive: true })

const args = [...PROGRAMS.tsc, '-p', 'tsconfig.node20.json', '--pretty', 'false']
const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
if (status !== 0 && stdout === '') throw new Error(`tsc has failed: ${stderr}`)
const errors = stdout.split(/^(?=\S)/m).filter(error => {
  const file = /^(src\/shared\/.*?)\(\d+,\d+\)/.exec(error)?.[1]
  return error !== '' && (file === undefined || bundled.has(file))
})
if (errors.length > 0) {
  console.error(`${errors.join('')}\ndmq-queue and dmq-bullmq run on Node 20, which lacks the above.`)
  process.exitCode = 1
}
