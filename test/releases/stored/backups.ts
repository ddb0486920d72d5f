import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { OddServer } from '../../copy/odd-server.ts'
import { createTopic } from '../../harness/kafka-cluster.ts'
import { LEVEL_OF_0_8 } from './queue-states.ts'
import { LARGE, linesOf, numbered, produce } from './records.ts'
import { isStoredAt, Scene, type Subject } from './scene.ts'

/** The levels of the releases that brought each format. Backups themselves have no level. */
const FORMAT_1 = 16
const FORMAT_2 = 18

const copy = (scene: Scene, ...args: string[]) => scene.dmq('copy', '--timeout', '2m', ...args)
const sourceOf = (scene: Scene) => ['--from', `kafka://localhost:${scene.kafkaPort}`]
const endpointOf = (server: OddServer) => ['--s3-endpoint', `http://127.0.0.1:${server.port}`]

/** Verifies a backup, and restores it into an empty cluster. */
async function restored(scene: Scene, from: string[], flags: string[] = []): Promise<Scene> {
  await copy(scene, '--from', ...from, '--verify')
  const target = await Scene.prepare(scene.release)
  try {
    await target.start(...target.cluster.all)
    await copy(target, '--from', ...from, '--to', target.metadata.url, '--finish', ...flags)
    return target
  } catch (error) {
    await target[Symbol.asyncDispose]()
    throw error
  }
}

/** A backup in a folder, of all that the subjects before it have written. `held` are those that a backup holds. */
export function folderBackup(held: readonly Subject[]): Subject {
  return {
    name: 'a backup in a folder',
    since: FORMAT_1,
    write: async scene => void (await copy(scene, ...sourceOf(scene), '--to', scene.path('backup'))),
    async read(scene) {
      // A backup of 0.8 does not tell that share consumers have read this queue.
      const kept = scene.release.level === LEVEL_OF_0_8 ? ['--share-group', 'shared-jobs'] : []
      await using target = await restored(scene, [scene.path('backup')], kept)
      const contents: Record<string, unknown> = {}
      for (const { name, read, readRestored = read } of held.filter(one =>
        isStoredAt(scene.release.level, one),
      ))
        contents[name] = await readRestored(target)
      return contents
    },
    comparable: contents =>
      Object.fromEntries(
        Object.entries(contents).map(([name, read]) => [
          name,
          held.find(one => one.name === name)!.comparable?.(read) ?? read,
        ]),
      ),
  }
}

/** Its closed files are in lists, as from format 2 on. */
export const bucketBackup: Subject = {
  name: 'a backup in a bucket',
  since: FORMAT_2,
  async write(scene) {
    await using server = await OddServer.start()
    await createTopic(scene.cluster, 'large')
    for (let round = 0; round < 3; round++) {
      for (let i = 0; i < 2; i++)
        await produce(scene, { topic: 'large', messages: numbered(4 * round + 2 * i, 2, LARGE) })
      await copy(scene, ...sourceOf(scene), '--topic', 'large', '--to', 's3://backups', ...endpointOf(server))
    }
    await scene.dmq('topic', 'delete', 'large')
    assert.ok([...server.objects.keys()].some(key => key.startsWith('lists/')))
    for (const [key, content] of server.objects) {
      const path = join(scene.path('backup-bucket'), key)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, content)
    }
  },
  async read(scene) {
    await using server = await OddServer.start()
    const cwd = scene.path('backup-bucket')
    for (const key of globSync('**', { cwd }))
      if (statSync(join(cwd, key)).isFile()) server.objects.set(key, readFileSync(join(cwd, key)))
    await using target = await restored(scene, ['s3://backups', ...endpointOf(server)])
    return await linesOf(target, 'large', 12)
  },
}
