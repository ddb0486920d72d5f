import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EVICTING } from '../../harness/tiers.ts'
import { until } from '../../harness/until.ts'
import { startBucket } from '../bucket.ts'
import { Load } from '../load.ts'
import { commandsUnder } from '../manual.ts'
import type { Part } from './part.ts'

export async function tiers({ release, passed }: Part): Promise<void> {
  const variables = await startBucket(release.control)
  const isEndpoint = (line: string): boolean => line.startsWith('AWS_ENDPOINT_URL=')
  const endpoint = variables.find(isEndpoint)!.split('=')[1]
  writeFileSync(join(release.folder, 'tier.env'), `${variables.filter(one => !isEndpoint(one)).join('\n')}\n`)
  await release.install('tlsSecret=dmq')
  await release.createAdministrator()
  using load = await Load.start(release, 'orders')

  const commands = commandsUnder('Tiered storage')[0]!
  await release.must(commands.replace('s3://events/prod', `s3://backups/tier,tier.endpoint=${endpoint}`))
  const configs = Object.entries(EVICTING).map(([name, value]) => `-c ${name}=${value}`)
  await release.dmq(`topic alter orders ${configs.join(' ')}`)
  const written = await load.check()
  await until(
    'all records are in the bucket',
    async () => (await release.dmq('tier list')).topics[0].remoteRecords === written,
  )
  passed(`a running cluster has got a bucket, and has uploaded ${written} records`)

  const { uid } = release.servers[2]!
  await release.loseVolumes(2)
  await release.server(2, 'is ready', pod => pod.uid !== uid && pod.isReady)
  await release.dmq('wait safe-to-roll --timeout 2m')
  assert.match(await release.must('kubectl logs dmq-2 -c dmq'), /tier\.resumed/)
  assert.equal(await load.check(), written)
  passed('a lost volume is replaced without copying them, and all are there')
}
