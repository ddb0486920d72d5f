// The chart on a real Kubernetes. One part alone: npm test -- --test-name-pattern=^growth test/kubernetes/chart.outside.test.ts
// Half of the parts use Helm 3. DMQ_TEST_HELM=3 or 4 chooses one for all.

import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { HelmVersion } from '../deploy/tools.ts'
import { CACHED_NAMESPACE } from './control-plane.ts'
import { Kubernetes } from './kubernetes.ts'
import { growth } from './parts/growth.ts'
import { nodes } from './parts/nodes.ts'
import type { Part } from './parts/part.ts'
import { securing } from './parts/securing.ts'
import { tiers } from './parts/tiers.ts'
import { upgrade } from './parts/upgrade.ts'
import { Release } from './release.ts'

/** Enough for a machine that is several times as slow. */
const timeout = 3_600_000

const kubernetes = new Kubernetes()
before(() => kubernetes.start())
after(() => kubernetes.stop())

function part(
  run: (part: Part) => Promise<void>,
  usual: HelmVersion,
  what: string,
  namespace = run.name,
): void {
  const helm = ([3, 4] as const).find(version => `${version}` === process.env.DMQ_TEST_HELM) ?? usual
  test(`${run.name}: ${what}, with Helm ${helm}`, { timeout }, async () => {
    const release = new Release(kubernetes, namespace, helm)
    const began = performance.now()
    // At once, and not as a diagnostic: a part takes minutes.
    const passed = (step: string): void =>
      console.log(`${run.name}, ${Math.round((performance.now() - began) / 1_000)} s: ${step}`)
    try {
      await run({ kubernetes, release, passed })
    } catch (error) {
      console.log(`${run.name} has failed: ${error}\n${await release.report()}`)
      throw error
    } finally {
      await release.remove()
    }
  })
}

test('fence: the cluster has no route out, and can change neither the files nor the kernel of this machine', async () => {
  const { control } = kubernetes
  assert.equal(await control.must('ip route show default; ip -6 route show default'), '')
  const paths = [
    '/etc',
    '/var',
    '/tmp',
    import.meta.dirname,
    '/proc/sys/kernel/panic',
    '/sys',
    kubernetes.folder,
  ]
  const writable = await control.must(`for path in ${paths.join(' ')}; do [ ! -w $path ] || echo $path; done`)
  assert.equal(writable, `${kubernetes.folder}\n`)
})

// They mostly wait for timers, so they share the time.
describe('releases that leave the nodes alone', { concurrency: true, timeout }, () => {
  part(
    upgrade,
    3,
    'from the last release, a restart with cached names, a lost volume, a hung process',
    CACHED_NAMESPACE,
  )
  part(growth, 4, 'one server to three and five behind node ports, a recovery, and back to three voters')
  part(securing, 4, 'from open to secure, a renewed certificate, a scheduled backup')
})

part(tiers, 4, 'a bucket for a running cluster, and a lost volume')
part(nodes, 3, 'a taint, zones, a killed node, a drain of each, and no upgrade that stops a second server')
