import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { output } from '../deploy/tools.ts'
import { until } from '../harness/until.ts'
import { addressOf, CONTROL, NODES, type NodeName, PODS, podsOf, SERVICES } from './addresses.ts'
import { PAUSE } from './archives.ts'
import type { Machine } from './machine.ts'

/** The kubelet wants to set these, or to find them so. It sees files of its own in their place. */
const KERNEL_SETTINGS = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
}

const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  clusterDNS: [CONTROL],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  volumePluginDir: '/run/flex',
  // A changed Secret reaches its pods sooner.
  syncFrequency: '15s',
  // It leaves the real machine as it is, and does not mind its swap or a disk that is nearly full.
  protectKernelDefaults: true,
  oomScoreAdj: 0,
  failSwapOn: false,
  imageGCHighThresholdPercent: 100,
  evictionHard: { 'nodefs.available': '1Gi' },
}

/** Runs containerd, the kubelet and kube-proxy on a machine. After a kill, it finds its images and its state again. */
export async function startNode(
  name: NodeName,
  machine: Machine,
  control: Machine,
  archives: readonly string[],
): Promise<void> {
  const kubeconfig = `--kubeconfig=${join(dirname(machine.folder), 'kubeconfig')}`
  const isNew = !existsSync(join(machine.folder, 'lib'))
  await connect(name, machine, control)
  await mountOwnFiles(machine)
  await startContainerd(name, machine)
  if (isNew) for (const archive of archives) await machine.must(`ctr -n k8s.io images import ${archive}`)

  writeFileSync(join(machine.folder, 'kubelet.json'), JSON.stringify(KUBELET))
  machine.serve('kubelet', [
    'kubelet',
    kubeconfig,
    '--config=kubelet.json',
    `--node-ip=${addressOf(name)}`,
    '--housekeeping-interval=60s',
  ])
  machine.serve('proxy', [
    'kube-proxy',
    kubeconfig,
    `--cluster-cidr=${PODS}`,
    // Answers from a pod of the same node then pass its iptables too, without br_netfilter.
    '--masquerade-all',
    // Each of these would set something in the kernel.
    '--oom-score-adj=0',
    '--iptables-localhost-nodeports=false',
    ...['max-per-core', 'tcp-timeout-established', 'tcp-timeout-close-wait'].map(
      one => `--conntrack-${one}=0`,
    ),
  ])
}

async function connect(name: NodeName, machine: Machine, control: Machine): Promise<void> {
  const address = addressOf(name)
  // A node that comes back has the same hardware address, as a real one does.
  const cable = `link add ${name} type veth peer name eth0 address 02:00:00:00:00:0${name.at(-1)} netns ${machine.pid}`
  await control.run(`ip link delete ${name}`)
  output('nsenter', ['--net', `--target=${control.pid}`, 'ip', ...cable.split(' ')])
  await control.must(`
    ip link set ${name} master cluster up
    ip route replace ${podsOf(name)} via ${address}
    ip route replace ${SERVICES} via ${address}`)
  const toPods = NODES.filter(other => other !== name).map(
    other => `ip route add ${podsOf(other)} via ${addressOf(other)}`,
  )
  await machine.must(`
    ip link set eth0 up
    ip address add ${address}/24 dev eth0
    ip route add default via ${CONTROL}
    ${toPods.join('\n')}
    echo 1 > /proc/sys/net/ipv4/ip_forward`)
}

async function mountOwnFiles(machine: Machine): Promise<void> {
  const settings = Object.entries(KERNEL_SETTINGS).map(
    ([path, value], i) =>
      `echo ${value} > /run/setting-${i} && mount --bind /run/setting-${i} /proc/sys/${path}`,
  )
  await machine.must(`
    for folder in lib log; do mkdir -p $folder && mount --bind $folder /var/$folder; done
    mount --bind /dev/null /dev/kmsg
    ${settings.join('\n')}
    mount --make-rshared /`)
}

async function startContainerd(name: NodeName, machine: Machine): Promise<void> {
  const cni = join(machine.folder, 'cni')
  const ipam = { type: 'host-local', subnet: podsOf(name) }
  const plugins = [{ type: 'bridge', bridge: 'pods', isDefaultGateway: true, hairpinMode: true, ipam }]
  mkdirSync(cni, { recursive: true })
  writeFileSync(join(cni, 'pods.conflist'), JSON.stringify({ cniVersion: '0.4.0', name: 'pods', plugins }))
  const config = `
    version = 2
    disabled_plugins = ["io.containerd.internal.v1.opt"]
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${PAUSE}"
    disable_apparmor = true
    restrict_oom_score_adj = true
    cni.bin_dir = "/usr/lib/cni"
    cni.conf_dir = "${cni}"`
  writeFileSync(join(machine.folder, 'containerd.toml'), config)
  machine.serve('containerd', ['containerd', '--config=containerd.toml'])
  await until(`containerd of ${name} answers`, async () => (await machine.run('ctr version')).code === 0)
}
