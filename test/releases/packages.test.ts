import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { bundleProgram, NATIVE } from '../../scripts/bundle.ts'
import { bundledPackages, licencesOf } from '../../scripts/bundled-packages.ts'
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
    [['peerDependencies', ['bullmq']]],
  )
})

test('packages: no package is loaded with require, which the bundler does not follow, unless it is installed', () => {
  for (const file of projectFiles('src/**/*.ts')) {
    const calls = readFileSync(join(root, file), 'utf8').matchAll(
      /(?:\brequire|\.url\))\('(?!node:|\.)([^']+)'\)/g,
    )
    for (const [, name] of calls) assert.ok(NATIVE.includes(name!), `${file} requires ${name}`)
  }
})

test('packages: what is bundled has its licence in the package, and is audited', async () => {
  const bundled = bundledPackages(await bundleProgram(false))
  const licences = licencesOf(bundled)
  for (const name of ['fastify', '@aws-sdk/client-s3', 'preact', 'find-my-way', 'yaml'])
    assert.match(licences, new RegExp(`^${name} \\d`, 'm'))
  for (const entry of licences.split('-'.repeat(80)).slice(1))
    assert.match(entry, /permission|Redistribution and use|TERMS AND CONDITIONS|public domain/i)
  assert.match(licences, /Copyright 2008 Google Inc/)
  assert.throws(() => licencesOf(['runtime']), /Put that text into scripts.licences/)

  const of = (name: string) => ({ name, severity: 'high', nodes: [`node_modules/${name}`] })
  const report = { vulnerabilities: { fastify: of('fastify'), kafkajs: of('kafkajs') } }
  assert.deepEqual(shippedVulnerabilities(report, bundled), [of('fastify')])
})
