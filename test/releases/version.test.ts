import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { PACKAGE_FOLDER, VERSION } from '../../src/server/version.ts'

const read = (file: string) => readFileSync(join(PACKAGE_FOLDER, file), 'utf8')

test('the lock file, the chart, the changelog, the manual and the examples have the version of the package', () => {
  const places: [string, RegExp][] = [
    ['package-lock.json', /"name": "dmq",\s+"version": "(.*)"/g],
    ['packages/dmq-queue/package.json', /"version": "(.*)"/g],
    ['packages/dmq-bullmq/package.json', /"(?:version|dmq-queue)": "(.*)"/g],
    ['deploy/helm/dmq/Chart.yaml', /^(?:version|appVersion): (.*)/gm],
    ['CHANGELOG.md', /(?<!\n## [\s\S]*)\n## (.*)/g],
    ...globSync(['README.md', '{docs,packages}/**/*.md', 'examples/*/package.json'], {
      cwd: PACKAGE_FOLDER,
    }).map((file): [string, RegExp] => [file, /\bdmq(?:-queue|-bullmq)?[-:](\d+\.\d+\.\d+)/g]),
  ]
  const found = places.flatMap(([file, pattern]) =>
    Array.from(read(file).matchAll(pattern), ([, version]) => ({ file, version })),
  )
  assert.ok(found.length >= 10)
  assert.deepEqual(
    found.filter(({ version }) => version !== VERSION),
    [],
  )
})
