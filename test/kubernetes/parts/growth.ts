import assert from 'node:assert/strict'
import { until } from '../../harness/until.ts'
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
  assert.equal(await checkBeforeSync(release, 'tlsSecret=dmq,servers=1,voters=1'), null)
  assert.equal(await checkBeforeSync(release, 'tlsSecret=dmq,servers=3,voters=3'), null)
  assert.match((await checkBeforeSync(release, 'tlsSecret=misspelt'))!, /the Secret .* is missing/)
  passed('one server is installed')

  await release.upgrade('servers=3,voters=3')
  assert.deepEqual(await release.voters(), [1, 2, 3])
  assert.doesNotMatch(await release.must('kubectl events'), /upgrade-check/)
  assert.match(await release.refusedUpgrade('servers=1,voters=1'), /First run: dmq quorum remove 3/)
  assert.match((await checkBeforeSync(release, 'tlsSecret=dmq,servers=1,voters=1'))!, /quorum remove 3/)
  assert.deepEqual(await consolePods(release), ['dmq-0', 'dmq-1', 'dmq-2'])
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
  const [look, recover, giveUp] = commandsUnder('Recover') as [string, string, string]
  await release.must(look)
  assert.equal(await checkBeforeSync(release, 'tlsSecret=not-made-yet'), null, 'no server runs')
  await release.must(recover)
  assert.deepEqual(await release.voters(), [1, 2, 3, 4, 5])
  await release.must(giveUp)
  await load.resume()
  passed('recovered from the loss of three volumes')

  assert.match(await release.refusedUpgrade('voters=3'), /First run: dmq quorum remove 5/)
  for (const id of [5, 4]) await release.dmq(`quorum remove ${id}`)
  assert.match(await release.refusedUpgrade('servers=3,voters=3'), /First run: dmq broker decommission 105/)
  await release.upgrade('voters=3')
  assert.deepEqual([await release.voters(), release.servers.length], [[1, 2, 3], 5])
  assert.deepEqual(await consolePods(release), ['dmq-0'])
  await load.goesOn()
  passed(`five voters have become three; all ${await load.check()} records are there`)
}

/** Returns the pods to which the Service of the console leads, once all that it selects are ready. */
function consolePods(release: Release): Promise<string[]> {
  return until('the Service of the console has its pods', async () => {
    const slices = 'endpointslices --selector kubernetes.io/service-name=dmq-console'
    const { items } = JSON.parse(await release.must(`kubectl get ${slices} -o json`))
    const endpoints: any[] = items.flatMap((slice: any) => slice.endpoints)
    if (!endpoints.every(({ conditions }) => conditions.ready)) return null
    return endpoints.map(({ targetRef }) => targetRef.name).sort()
  })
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

/** Runs the check as Argo CD does: rendered without a cluster, before each sync. Returns why it refuses; null: it passes. */
async function checkBeforeSync(release: Release, values: string): Promise<string | null> {
  const result = await release.must(`
    helm template dmq deploy/helm/dmq --set image=${IMAGE},${values} --show-only templates/upgrade-check.yaml |
      sed 's/^  name: dmq-upgrade-check/  name: before-sync/' | kubectl create -f - >&2
    kubectl wait job/before-sync --for=jsonpath='{.status.conditions[0].status}'=True --timeout=5m >&2
    kubectl logs job/before-sync
    kubectl get job/before-sync -o jsonpath={.status.succeeded}
    kubectl delete job/before-sync >&2`)
  return result === '1' ? null : result
}
