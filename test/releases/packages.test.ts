import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { bundleProgram, NATIVE } from '../../scripts/bundle.ts'
import { billOfMaterials, bundledPackages, licencesOf } from '../../scripts/bundled-packages.ts'
import { shippedVulnerabilities } from '../../scripts/vulnerabilities.ts'
import { projectFiles } from '../harness/files.ts'
import { root } from '../harness/program.ts'

const manifestOf = (folder: string) => JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))

test('packages: the server installs only what cannot be bundled, and the queue library nothing', () => {
  const { dependencies, optionalDependencies } = manifestOf('.')
  assert.deepEqual(Object.keys({ ...dependencies, ...optionalDependencies }).sort(), NATIVE)
  assert.deepEqual(
    Object.keys(manifestOf('packages/dmq-queue')).filter(key => /dependencies/i.test(key)),
    [],
  )
  const bullmq = manifestOf('packages/dmq-bullmq')
  assert.deepEqual(
    Object.keys(bullmq)
      .filter(key => /dependencies/i.test(key))
      .map(key => [key, Object.keys(bullmq[key])]),
    [
      ['peerDependencies', ['bullmq', 'dmq-queue']],
      ['peerDependenciesMeta', ['dmq-queue']],
    ],
  )
  // Otherwise npm would fetch somebody else's package of that name, for a user who has given only one pack.
  assert.deepEqual(bullmq.peerDependenciesMeta['dmq-queue'], { optional: true })
})

test('packages: no package is loaded with require, which the bundler does not follow, unless it is installed', () => {
  for (const file of projectFiles('{src,packages/*/src}/**/*.ts')) {
    const calls = readFileSync(join(root, file), 'utf8').matchAll(
      /(?:\brequire|\.url\))\('(?!node:|\.)([^']+)'\)/g,
    )
    for (const [, name] of calls) assert.ok(NATIVE.includes(name!), `${file} requires ${name}`)
  }
})

test('packages: what is bundled has its licence and its entry in the package, and is audited', async () => {
  const bundled = bundledPackages(await bundleProgram({ write: false }))
  const licences = licencesOf(bundled)
  for (const name of ['fastify', '@aws-sdk/client-s3', 'preact', 'find-my-way', 'yaml'])
    assert.match(licences, new RegExp(`^${name} \\d`, 'm'))
  for (const entry of licences.split('-'.repeat(80)).slice(1))
    assert.match(entry, /permission|Redistribution and use|TERMS AND CONDITIONS|public domain/i)
  assert.match(licences, /Copyright 2008 Google Inc/)
  assert.throws(() => licencesOf(['runtime']), /Put that text into scripts.licences/)

  const { components } = billOfMaterials(bundled)
  const { version } = manifestOf('node_modules/@aws-sdk/client-s3')
  assert.deepEqual(
    components.find(({ name }) => name === '@aws-sdk/client-s3'),
    {
      type: 'library',
      name: '@aws-sdk/client-s3',
      version,
      licenses: [{ expression: 'Apache-2.0' }],
      purl: `pkg:npm/%40aws-sdk/client-s3@${version}`,
    },
  )

  const of = (name: string) => ({ name, severity: 'high', nodes: [`node_modules/${name}`] })
  const report = { vulnerabilities: { fastify: of('fastify'), kafkajs: of('kafkajs') } }
  assert.deepEqual(shippedVulnerabilities(report, bundled), [of('fastify')])
})

test('packages: an audit that could not ask its registry fails', async () => {
  await using registry = createServer((_, response) => response.writeHead(405).end()).listen(0, '127.0.0.1')
  await once(registry, 'listening')
  const npm_config_registry = `http://127.0.0.1:${(registry.address() as AddressInfo).port}`
  await assert.rejects(
    promisify(execFile)(process.execPath, ['scripts/audit.ts'], {
      cwd: root,
      env: { ...process.env, npm_config_registry },
    }),
    { code: 1, stderr: /the registry has not answered .*405/ },
  )
})
