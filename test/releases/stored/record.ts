import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { CALLERS_ARE_KNOWN } from '../../../src/shared/metadata/features.ts'
import type { Cluster } from '../../harness/cluster.ts'
import { main } from '../../harness/program.ts'
import { until } from '../../harness/until.ts'
import { ENDINGS, type Ending, save } from './archive.ts'
import { Logins } from './logins.ts'
import { type Release, Scene } from './scene.ts'
import { contentsOf, subjectsAt } from './subjects.ts'

/** Lets this release write all that it can store, and saves its folders with what it reads from them. */
export async function recordData(name: string): Promise<void> {
  const release: Release = { program: main, level: await levelOf(main), shiftMs: 0 }
  const folder = mkdtempSync(join(tmpdir(), 'dmq-release-'))
  try {
    const logins = release.level >= CALLERS_ARE_KNOWN ? { logins: await recordLogins(release, folder) } : {}
    const { metadata, contents } = await recordScene(release, folder)
    const recorded = { level: release.level, savedAt: Date.now(), metadata }
    save(name, folder, { ...recorded, contents: { ...contents, ...logins } })
  } finally {
    rmSync(folder, { recursive: true })
  }
}

async function levelOf(program: string): Promise<number> {
  await using scene = await Scene.prepare({ program, level: 1, shiftMs: 0 })
  await scene.start(...scene.cluster.all)
  return (await scene.get('/features')).features[0].finalized
}

async function recordScene(release: Release, folder: string) {
  await using scene = await Scene.prepare(release)
  await scene.start(...scene.cluster.all)
  const subjects = subjectsAt(release.level, { withBackups: true })
  for (const { write } of subjects) await write!(scene)
  const contents = await contentsOf(scene, subjects)

  const metadata = {} as Record<Ending, unknown>
  for (const signal of ENDINGS) {
    await scene.storage.end(signal)
    await until('the broker is offline', async () => (await scene.get('/brokers/101')).status === 'OFFLINE')
    metadata[signal] = await scene.metadataState()
    await scene.metadata.end(signal)
    copyHome(scene.cluster, join(folder, signal))
    await scene.start(...scene.cluster.all)
    // A subject must read nothing that a restart changes.
    assert.deepEqual(await contentsOf(scene, subjects), contents)
  }
  return { metadata, contents }
}

async function recordLogins(release: Release, folder: string): Promise<unknown> {
  await using logins = await Logins.prepare(release)
  await logins.write()
  const contents = await logins.read()
  for (const node of logins.cluster.nodes.all.toReversed()) await node.end('SIGTERM')
  copyHome(logins.cluster.nodes, join(folder, 'logins'))
  return contents
}

/** Each run has ports and process ids of its own. */
function copyHome({ home }: Cluster, folder: string): void {
  const filter = (path: string): boolean => !['services.json', 'lock'].includes(basename(path))
  cpSync(home, folder, { recursive: true, preserveTimestamps: true, filter })
}
