import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { OLD_RELEASE } from '../../deploy/tools.ts'
import { unpack } from '../../harness/old-release.ts'
import { OLD_IMAGE } from '../archives.ts'
import { Load } from '../load.ts'
import { commandsUnder } from '../manual.ts'
import type { Release } from '../release.ts'
import type { Part } from './part.ts'

export async function upgrade({ release, passed }: Part): Promise<void> {
  await installOldRelease(release)
  await release.createAdministrator()
  using load = await Load.start(release, 'orders')
  passed('the last release is installed')

  assert.equal(await release.fewestReadyDuring(() => release.must(commandsUnder('Upgrade')[0]!)), 2)
  assert.match(await release.must('kubectl events --for job/dmq-upgrade-check'), /Completed/)
  passed(`upgraded; a record waited ${await load.longestWait()}`)

  const restart = 'kubectl rollout restart statefulset dmq && kubectl rollout status statefulset dmq'
  assert.equal(await release.fewestReadyDuring(() => release.must(restart)), 2)
  passed(`restarted while DNS caches names for 30 s; a record waited ${await load.longestWait()}`)

  await loseVolume(release)
  passed(`a lost volume is replaced; a record waited ${await load.longestWait()}`)

  await hangMetadataNode(release)
  passed(`a hung metadata node is restarted; a record waited ${await load.longestWait()}`)
  passed(`all ${await load.check()} records are there`)
}

async function installOldRelease(release: Release): Promise<void> {
  const folder = unpack(OLD_RELEASE)
  assert.ok(folder !== null, `this clone has no commit ${OLD_RELEASE}`)
  await release
    .install('tlsSecret=dmq', { chart: join(folder, 'deploy', 'helm', 'dmq'), image: OLD_IMAGE })
    .finally(() => rmSync(folder, { recursive: true }))
}

async function loseVolume(release: Release): Promise<void> {
  const diskOfVoter = async () => (await release.dmq('quorum')).voters.find(({ id }: any) => id === 3)?.uuid
  const [before, { uid }] = [await diskOfVoter(), release.servers[2]!]
  await release.loseVolumes(2)
  await release.server(2, 'is made again', pod => pod.uid !== uid)
  assert.equal(await release.mayEvict(1), false)

  await release.server(2, 'is ready', pod => pod.uid !== uid && pod.isReady)
  assert.ok(![before, undefined].includes(await diskOfVoter()), 'a ready pod votes with its new disk')
  assert.deepEqual(await release.voters(), [1, 2, 3])
}

async function hangMetadataNode(release: Release): Promise<void> {
  const { restarts } = release.servers[1]!
  const children = await release.must('kubectl exec dmq-1 -- cat /proc/1/task/1/children')
  const [pid] = children.split(' ')
  assert.match(await release.must(`kubectl exec dmq-1 -- cat /proc/${pid}/cmdline`), /metadata/)
  await release.must(`kubectl exec dmq-1 -- sh -c 'kill -STOP ${pid}'`)
  await release.server(1, 'is restarted, and ready', pod => pod.restarts > restarts && pod.isReady)
  await release.dmq('wait safe-to-roll --timeout 2m')
}
