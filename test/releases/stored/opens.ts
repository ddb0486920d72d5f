// What a release has stored opens, whole, in this one. `npm run record-release` has saved its folders, and what it read from them.

import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { describe, test } from 'node:test'
import { SERVED_FROM } from '../../../src/shared/metadata/features.ts'
import { main } from '../../harness/program.ts'
import { namesTheRemedy } from '../floor.ts'
import { ARCHIVE_BYTES_MAX, archiveOf, ENDINGS, extract, recordedOf } from './archive.ts'
import { Logins } from './logins.ts'
import { Scene } from './scene.ts'
import { contentsOf, subjectsAt } from './subjects.ts'

/** Leaves out the fields that `expected` lacks, since later releases add some. */
function cutTo(expected: any, actual: any): unknown {
  if ([expected, actual].some(one => typeof one !== 'object' || one === null)) return actual
  if (Array.isArray(actual)) return actual.map((item, i) => cutTo(expected[i], item))
  return Object.fromEntries(Object.keys(expected).map(key => [key, cutTo(expected[key], actual[key])]))
}

export function testDataOf(name: string): void {
  describe(`data of ${name}`, () => {
    const { level, savedAt, metadata, contents } = recordedOf(name)
    const release = () => ({ program: main, level, shiftMs: savedAt - Date.now() })
    const assertSame = (read: Record<string, unknown>): void => {
      for (const subject of Object.keys(read)) {
        const { comparable } =
          subjectsAt(level, { withBackups: true }).find(one => one.name === subject) ?? {}
        const [expected, actual] = [contents[subject], read[subject]].map(comparable ?? (same => same))
        assert.deepEqual({ [subject]: cutTo(expected, actual) }, { [subject]: expected })
      }
    }

    test('is small, and all of it is read here', () => {
      assert.ok(statSync(archiveOf(name)).size < ARCHIVE_BYTES_MAX)
      assert.deepEqual(
        Object.keys(contents).filter(subject => subject !== 'logins'),
        subjectsAt(level, { withBackups: true }).map(subject => subject.name),
      )
    })

    for (const signal of ENDINGS)
      test(`opens after ${signal}, and works at the newest level`, async () => {
        await using scene = await Scene.prepare(release())
        extract(name, signal, scene.cluster.home)
        await scene.start(scene.metadata)
        assert.deepEqual(await scene.metadataState(), metadata[signal])
        if (level >= SERVED_FROM) await scene.start(scene.storage)
        else {
          scene.storage.start()
          await namesTheRemedy(scene.storage, level)
          await scene.dmq('features', 'upgrade', '--yes', '--timeout', '2m')
          await scene.cluster.ready()
        }
        const early = subjectsAt(level, { withBackups: signal === 'SIGTERM' }).filter(one => !one.rests)
        assertSame(await contentsOf(scene, early))

        await scene.dmq('features', 'upgrade', '--yes', '--timeout', '2m')
        for (const node of [scene.storage, scene.metadata]) assert.equal(await node.end('SIGTERM'), 0)
        await scene.start(...scene.cluster.all)
        const subjects = subjectsAt(level, { withBackups: false })
        assertSame(await contentsOf(scene, subjects))
        for (const { use } of subjects) await use?.(scene)
        for (const node of scene.cluster.all) assert.doesNotMatch(node.output, /"event":"\w+\.diverged"/)
      })

    if ('logins' in contents)
      test('has its certificates, users and logins', async () => {
        await using logins = await Logins.prepare(release())
        extract(name, 'logins', logins.cluster.nodes.home)
        logins.moveLogin()
        await logins.startAndRaise()
        assertSame({ logins: await logins.read() })
      })
  })
}
