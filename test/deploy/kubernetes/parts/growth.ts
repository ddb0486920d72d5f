import assert from 'node:assert/strict'
import { until } from '../../../../harness/until.ts'
import { ANY_NODE } from '../addresses.ts'
import { IMAGE } from '../archives.ts'
import { Load } from '../load.ts'
import { commandsUnder } from '../manual.ts'
import type { Release } from '../release.ts'
import type { Part } from './part.ts'

const OUTSIDE = `outside.type=NodePort,outside.address=${ANY_NODE}:31092`

export async function growth({ release, passed }: Part): Promise<void> {
  await release.install(`tlsSecret=dmq,dnsCacheSeconds=0,servers=1,voters=1,${OUTSIDE}`)
  await release.createAdministrator()
  using load = await Load.start(release, 'orders', `${ANY_NODE}:31092`)
  passed('one server is installed')

  await release.upgrade('servers=3,voters=3')
  assert.deepEqual(await release.voters(), [1, 2, 3])
  assert.doesNotMatch(await release.must('kubectl events'), /upgrade-check/)
  assert.match(await release.refusedUpgrade('servers=1,voters=1'), /First run: dmq quorum remove 3/)
  await giveReplicas(release, 3)
  await load.goesOn()
  assert.deepEqual(await load.brokers(), [
    `101 ${ANY_NODE}:31092`,
    `102 ${ANY_NODE}:31093`,
    `103 ${ANY_NODE}:31094`,
  ])
  passed('one server has become three, each at its node port')

  await release.upgrade('servers=5,voters=5')
  assert.deepEqual(await release.voters(), [1, 2, 3, 4, 5])
  await giveReplicas(release, 5)
  await load.goesOn()
  passed(`three voters have become five; all ${await load.check()} records are there`)

  await loseMajority(release)
  const [look, recover] = commandsUnder('Recover') as [string, string]
  await release.must(look)
  await passCheckWithoutPods(release)
  await release.must(recover)
  assert.deepEqual(await release.voters(), [1, 2, 3, 4, 5])
  await load.resume()
  passed('recovered from the loss of three volumes')

  assert.match(await release.refusedUpgrade('voters=3'), /First run: dmq quorum remove 5/)
  for (const id of [5, 4]) await release.dmq(`quorum remove ${id}`)
  assert.match(await release.refusedUpgrade('servers=3,voters=3'), /First run: dmq broker decommission 105/)
  await release.upgrade('voters=3')
  assert.deepEqual([await release.voters(), release.servers.length], [[1, 2, 3], 5])
  await load.goesOn()
  passed(`five voters have become three; all ${await load.check()} records are there`)
}

async function giveReplicas(release: Release, count: number): Promise<void> {
  await release.dmq(`topic alter orders -r ${count}`)
  await until(`all partitions have ${count} replicas in sync`, async () => {
    const { partitions } = await release.dmq('topic describe orders')
    return partitions.every(({ isr }: any) => isr.length === count)
  })
}

/** The servers that are left must keep serving what they can: Kubernetes may neither restart them, nor take them out of the Service. */
async function loseMajority(release: Release): Promise<void> {
  const health = (path: string) => release.status(`http://${release.hostOf(0)}:8080/health/${path}`)
  await release.loseVolumes(2, 3, 4)
  await until('the quorum is missed', async () => (await health('ready')) === 503)
  assert.deepEqual([await health('live'), await health('in-sync')], [200, 200])
}

/** Tools that only render the chart run its hook before the installation too. */
async function passCheckWithoutPods(release: Release): Promise<void> {
  await release.must(`
    kubectl delete job dmq-upgrade-check --ignore-not-found
    helm template dmq deploy/helm/dmq --set image=${IMAGE},tlsSecret=dmq --show-only templates/upgrade-check.yaml |
      kubectl create -f -
    kubectl wait job/dmq-upgrade-check --for=condition=Complete --timeout=5m`)
}
