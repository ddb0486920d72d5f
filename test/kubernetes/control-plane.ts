import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { until } from '../harness/until.ts'
import { ANY_NODE, addressOf, CONTROL, SERVICES } from './addresses.ts'
import type { Machine } from './machine.ts'

/** Only the names of this namespace are cached, for 30 s as in many clusters. So the other tests need not wait for that. */
export const CACHED_NAMESPACE = 'cached'
const VOLUMES = 40

/** Gives the machine the bridge of the cluster, and runs etcd, the API server, the controllers, the scheduler and DNS on it. */
export async function startControlPlane(machine: Machine): Promise<void> {
  await machine.must(`
    ip link add cluster up type bridge
    ip address add ${CONTROL}/24 dev cluster
    echo 1 > /proc/sys/net/ipv4/ip_forward
    echo 'nameserver ${CONTROL}' > resolv.conf
    printf '127.0.0.1 localhost\\n${addressOf('node1')} ${ANY_NODE}\\n' > hosts
    for file in resolv.conf hosts; do mount --bind $file /etc/$file; done`)
  const kubeconfig = await startApiServer(machine)
  const alone = [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0']
  machine.serve('scheduler', ['kube-scheduler', ...alone])
  machine.serve('controllers', [
    'kube-controller-manager',
    ...alone,
    '--root-ca-file=apiserver.crt',
    '--flex-volume-plugin-dir=/run/flex',
  ])
  startDns(machine, kubeconfig)
  await machine.must('kubectl create -f -', { input: JSON.stringify(volumesIn(dirname(machine.folder))) })
}

/** Returns the path of the kubeconfig, which is an administrator's. */
async function startApiServer(machine: Machine): Promise<string> {
  const { folder } = machine
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 })
  writeFileSync(join(folder, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
  writeFileSync(join(folder, 'tokens'), `${token},admin,1,system:masters\n`)
  machine.serve('etcd', ['etcd', '--data-dir=/run/etcd'])
  machine.serve('apiserver', [
    'kube-apiserver',
    '--etcd-servers=http://127.0.0.1:2379',
    `--advertise-address=${CONTROL}`,
    `--service-cluster-ip-range=${SERVICES}`,
    // The cache needs a newer etcd than conda-forge has.
    '--watch-cache=false',
    '--cert-dir=.',
    '--token-auth-file=tokens',
    '--authorization-mode=RBAC',
    '--service-account-issuer=test',
    '--service-account-key-file=accounts.key',
    '--service-account-signing-key-file=accounts.key',
    '--kubelet-preferred-address-types=InternalIP',
  ])

  const path = join(dirname(folder), 'kubeconfig')
  const cluster = { server: `https://${CONTROL}:6443`, 'certificate-authority': `${folder}/apiserver.crt` }
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  }
  writeFileSync(path, JSON.stringify(config))
  await until(
    'the API server is ready',
    async () => (await machine.run('kubectl get --raw /readyz')).code === 0,
  )
  return path
}

function startDns(machine: Machine, kubeconfig: string): void {
  const config = `cluster.local {
    bind ${CONTROL}
    kubernetes {
      kubeconfig ${kubeconfig} test
      ttl 30
    }
    cache 30 ${CACHED_NAMESPACE}.svc.cluster.local
  }`
  writeFileSync(join(machine.folder, 'Corefile'), config)
  machine.serve('dns', ['coredns'])
}

/** Volumes like the disks of a cloud: they belong to root, are not quite empty, and follow their pod to any node. */
function volumesIn(shared: string): object {
  const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }
  const items = Array.from({ length: VOLUMES }, (_, i) => {
    const path = join(shared, 'volumes', `${i}`)
    mkdirSync(path, { recursive: true })
    mkdirSync(join(path, 'lost+found'), { mode: 0o700 })
    const spec = {
      local: { path },
      capacity: { storage: '100Gi' },
      accessModes: ['ReadWriteOnce'],
      nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
    }
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: `volume-${i}` }, spec }
  })
  return { apiVersion: 'v1', kind: 'List', items }
}
