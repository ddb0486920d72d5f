import assert from 'node:assert/strict'
import { NODES } from '../addresses.ts'
import type { Kubernetes } from '../kubernetes.ts'
import { Load } from '../load.ts'
import { commandsUnder } from '../manual.ts'
import type { Release } from '../release.ts'
import type { Part } from './part.ts'

const ZONE = 'topology.kubernetes.io/zone'
const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service'
const UPGRADE = 'helm upgrade dmq deploy/helm/dmq --reuse-values --set'

export async function nodes({ kubernetes, release, passed }: Part): Promise<void> {
  for (const node of NODES) await release.must(`kubectl label node ${node} ${ZONE}=zone-of-${node}`)
  await release.must('kubectl taint node node3 node-role.kubernetes.io/control-plane:NoSchedule')
  await release.install(`tlsSecret=dmq,dnsCacheSeconds=0,rackLabel=${ZONE},upgradeCheck.timeoutSeconds=15`)
  assert.deepEqual(new Set(release.servers.map(({ node }) => node)), new Set(['node1', 'node2']))
  await release.must('kubectl taint node node3 node-role.kubernetes.io/control-plane-')
  await assertRacks(release)
  await release.createAdministrator()
  using load = await Load.start(release, 'orders')
  passed('three servers run beside a tainted node, with zones as racks')

  await killNode(kubernetes, release, load)
  await assertRacks(release)
  passed(`a killed node's server has moved; a record waited ${await load.longestWait()}`)

  await release.upgrade('onePerNode=true')
  assert.deepEqual(release.servers.map(({ node }) => node).sort(), NODES)
  await load.longestWait()
  const fewest = await release.fewestReadyDuring(async () => {
    await whileDrained(release, 0, load, () => refusesToRoll(release))
    await whileDrained(release, 1, load, () => release.must(`${UPGRADE} upgradeCheck.enabled=false`))
    await whileDrained(release, 2, load, () =>
      release.must(`${UPGRADE} upgradeCheck.enabled=true,memory=1100Mi`),
    )
    await release.must('kubectl rollout status statefulset dmq')
  })
  assert.equal(fewest, 2)
  passed(`each node was drained, with upgrades meanwhile; a record waited ${await load.longestWait()}`)
  passed(`all ${await load.check()} records are there`)
}

async function assertRacks(release: Release): Promise<void> {
  assert.deepEqual(
    (await release.dmq('broker list')).map(({ rack }: any) => rack),
    release.servers.map(({ node }) => `zone-of-${node}`),
  )
}

/** Kills the node that has only one server. */
async function killNode(kubernetes: Kubernetes, release: Release, load: Load): Promise<void> {
  const used = release.servers.map(({ node }) => node!)
  const pod = used.findIndex(node => used.indexOf(node) === used.lastIndexOf(node))
  const node = used[pod]!
  await kubernetes.killNode(node)
  await load.goesOn()
  await release.must(`kubectl taint node ${node} ${OUT_OF_SERVICE}=:NoExecute`)
  await release.server(pod, 'is ready on the free node', one => one.node === 'node3' && one.isReady)
  await kubernetes.startNode(node)
  await release.must(`kubectl taint node ${node} ${OUT_OF_SERVICE}-`)
}

async function whileDrained(release: Release, pod: number, load: Load, work: () => Promise<unknown>) {
  const { node } = release.servers[pod]!
  await release.must(`kubectl drain ${node} --timeout=5m`)
  await release.server(pod, 'waits for a node', one => one.node === undefined)
  assert.equal(await release.mayEvict((pod + 1) % 3), false)
  await load.goesOn()
  await work()
  await release.must(`kubectl uncordon ${node}`)
  await release.server(pod, 'is ready', one => one.isReady)
}

async function refusesToRoll(release: Release): Promise<void> {
  const reason = /REFUSED, and no pod was stopped: .*\b101\b/
  assert.match(await release.refused('helm rollback dmq 1'), reason)
  await release.must(commandsUnder('Upgrade')[1]!)
  assert.match(await release.refusedUpgrade('memory=1100Mi,upgradeCheck.timeoutSeconds=1'), reason)
  assert.match(await release.must('kubectl logs job/dmq-upgrade-check'), reason)
}
