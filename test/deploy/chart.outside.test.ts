import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { unpack } from '../harness/old-release.ts'
import { freePorts } from '../harness/ports.ts'
import { root } from '../harness/program.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'
import {
  CHART,
  HELMS,
  OLD_RELEASE,
  objectsIn,
  output,
  REQUIRED,
  rendered,
  scratch,
  statefulSet,
  tool,
} from './tools.ts'

const OUTSIDE = 'outside.address=$(POD_NAME).kafka.example.org:31092,outside.insecure=true'
const SECURE = ['insecure=false', 'tlsSecret=dmq-tls', 'keySecret=']
const OF_A_COMPANY = [
  'imagePullSecrets[0].name=pull',
  'priorityClassName=high',
  'envSecret=options',
  'podLabels.team=7',
  'podLabels.app\\.kubernetes\\.io/name=other',
  'podAnnotations.inject=false',
  'service.annotations.owner=billing',
  'outside.annotations.internal=true',
  ...['runAsUser', 'runAsGroup', 'fsGroup'].map(id => `securityContext.${id}=null`),
]
const BACKUP = ['backup.schedule=0 3 * * *', 'backup.to=s3://backups/prod']
const BACKUP_LOGIN = ['backup.user=backup', 'backup.envSecret=backup', 'backup.withUsers=false']
const TIER = [
  'tier.bucket=s3://events/prod',
  'tier.endpoint=http://s3.example.org',
  'serviceAccountName=events',
]
const EXAMPLES = [
  [],
  ['servers=5', 'memory=2Gi', 'env.DMQ_LOG_LEVEL=debug'],
  [OUTSIDE, 'outside.type=NodePort'],
  SECURE,
  [OUTSIDE, 'storageNodes=3'],
  [OUTSIDE, ...OF_A_COMPANY],
  ['rackLabel=topology.kubernetes.io/zone', 'onePerNode=true', ...BACKUP],
  [...SECURE, 'secondListener=true', ...BACKUP, ...BACKUP_LOGIN, 'backup.withUsers=true'],
  ['recoveryPods={0,2}'],
  [...TIER, 'rackLabel=topology.kubernetes.io/zone'],
]

const ofKind = (kind: string, values: readonly string[]) =>
  objectsIn(rendered(values)).filter(object => object.kind === kind)

/** Starts etcd and an API server on loopback. Returns what runs kubectl and Helm against it. */
async function apiServer(folder: string, signal: AbortSignal) {
  const [client, peer, port] = await freePorts(3)
  const start = (name: string, ...args: string[]): void => {
    const child = spawn(tool(name), args, { stdio: 'ignore', signal, killSignal: 'SIGKILL' })
    endWithUs(child.on('error', () => {}))
  }
  const etcd = `http://127.0.0.1:${client}`
  start(
    'etcd',
    `--data-dir=${folder}/etcd`,
    `--listen-client-urls=${etcd}`,
    `--advertise-client-urls=${etcd}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
  )
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 })
  writeFileSync(`${folder}/key`, privateKey.export({ type: 'pkcs1', format: 'pem' }))
  writeFileSync(`${folder}/tokens`, 'test,admin,1,system:masters\n')
  start(
    'kube-apiserver',
    ...[
      `--etcd-servers=${etcd}`,
      '--bind-address=127.0.0.1',
      `--secure-port=${port}`,
      `--cert-dir=${folder}`,
    ],
    ...[`--service-account-key-file=${folder}/key`, `--service-account-signing-key-file=${folder}/key`],
    ...[
      '--service-account-issuer=test',
      `--token-auth-file=${folder}/tokens`,
      '--service-cluster-ip-range=10.96.0.0/16',
    ],
    ...['--advertise-address=10.96.0.1', '--endpoint-reconciler-type=none'],
  )
  const access = [
    `--server=https://127.0.0.1:${port}`,
    '--token=test',
    `--certificate-authority=${folder}/apiserver.crt`,
    `--cache-dir=${folder}/cache`,
  ]
  const kubectl = (args: readonly string[], input = '') =>
    output(tool('kubectl'), [...access, '--warnings-as-errors', ...args], { input })
  await until('the API server is ready', async () => {
    try {
      return kubectl(['get', '--raw', '/readyz'])
    } catch {
      return null
    }
  })
  const env = {
    HOME: folder,
    HELM_KUBEAPISERVER: `https://127.0.0.1:${port}`,
    HELM_KUBETOKEN: 'test',
    HELM_KUBECAFILE: `${folder}/apiserver.crt`,
  }
  return { kubectl, helm: (program: string, args: readonly string[]) => output(program, args, { env }) }
}

test('a real API server', async t => {
  using folder = scratch()
  const ending = new AbortController()
  t.after(() => ending.abort())
  const server = await apiServer(folder.path, ending.signal)
  await t.test('takes the chart with each example of values, one after the other, as restricted pods', () =>
    applyExamples(server),
  )
  for (const [version, helm] of Object.entries(HELMS))
    await t.test(
      `lets Helm ${version} upgrade the last release, and stores the claim template as it is rendered`,
      () => upgradeOldRelease(server, helm, `helm-${version}`),
    )
  ending.abort()
})

type ApiServer = Awaited<ReturnType<typeof apiServer>>

function applyExamples({ kubectl }: ApiServer): void {
  kubectl(['create', 'namespace', 'prod'])
  kubectl([
    'label',
    'namespace',
    'prod',
    ...['enforce', 'warn'].map(mode => `pod-security.kubernetes.io/${mode}=restricted`),
  ])
  kubectl(['create', 'serviceaccount', 'default', '--namespace', 'prod'])
  const apply = (yaml: string) => {
    // A Job cannot be changed, so Helm makes its hook anew.
    kubectl(['delete', 'job', '--all', '--namespace', 'prod'])
    return kubectl(['apply', '--namespace', 'prod', '--validate=strict', '-f', '-'], yaml)
  }
  for (const values of EXAMPLES)
    assert.match(apply(rendered(values)), /statefulset.apps\/dmq (created|configured)/)
  assert.throws(() => apply(rendered().replace('runAsNonRoot: true', 'runAsNonRoot: false')), /PodSecurity/)
}

function upgradeOldRelease({ kubectl, helm }: ApiServer, program: string, namespace: string): void {
  using folder = scratch()
  const values = join(folder.path, 'values.yaml')
  // Helm may write this size with an exponent, and a claim template cannot be changed.
  writeFileSync(values, 'storage: { size: 107374182400 }')
  const old = unpack(OLD_RELEASE)
  assert.ok(old !== null, `this clone has no commit ${OLD_RELEASE}`)
  const common = ['--namespace', namespace, '--no-hooks', '-f', values, '--set', REQUIRED.join()]
  helm(program, ['install', 'dmq', join(old, 'deploy', 'helm', 'dmq'), '--create-namespace', ...common])
  rmSync(old, { recursive: true })
  helm(program, ['upgrade', 'dmq', CHART, ...common])

  const stored = JSON.parse(kubectl(['get', 'statefulset', 'dmq', '--namespace', namespace, '-o', 'json']))
  const { status, ...claim } = stored.spec.volumeClaimTemplates[0]
  assert.deepEqual(
    [claim],
    withValuesFile('storage: { size: 107374182400 }', 'StatefulSet').spec.volumeClaimTemplates,
  )
}

/** Returns the object of a kind, with values from a file, as Argo CD and Flux give them. */
function withValuesFile(yaml: string, kind: string, helm: string = HELMS[4]): any {
  const args = ['template', 'dmq', CHART, '--namespace', 'prod', '--set', REQUIRED.join(), '-f', '-']
  return objectsIn(output(helm, args, { input: yaml })).find(object => object.kind === kind)
}

for (const [version, helm] of Object.entries(HELMS))
  test(`Helm ${version}: numbers of a values file reach the pods as they were written`, () => {
    const values = `
      env: { A: 1073741824, B: 0.25, C: true, D: null, E: [one, 20000000], F: "007", G: -9007199254740991 }
      memory: 2147483648
      cpu: 1.5
      podLabels: { build: 20260101 }
      podAnnotations: { account: 123456789012 }
      nodeSelector: { pool: 10000000, spot: false }
      backup: { schedule: "0 3 * * *", to: "s3://b/p", memory: 1073741824, args: [--rate, 50000000] }`
    const { metadata, spec } = withValuesFile(values, 'StatefulSet', helm).spec.template
    const [{ env, resources }] = spec.containers
    assert.deepEqual(
      env.filter(({ name }: any) => name.length === 1).map(({ name, value }: any) => `${name}=${value}`),
      ['A=1073741824', 'B=0.25', 'C=true', 'E=one,20000000', 'F=007', 'G=-9007199254740991'],
    )
    assert.deepEqual(resources, {
      requests: { cpu: '1.5', memory: '2147483648' },
      limits: { memory: '2147483648' },
    })
    assert.deepEqual(
      [metadata.labels.build, metadata.annotations, spec.nodeSelector],
      ['20260101', { account: '123456789012' }, { pool: '10000000', spot: 'false' }],
    )
    const [copy] = withValuesFile(values, 'CronJob', helm).spec.jobTemplate.spec.template.spec.containers
    assert.deepEqual([copy.args.at(-1), copy.resources.limits.memory], ['50000000', '1073741824'])
    assert.throws(
      () => withValuesFile('env: { A: 9007199254740993 }', 'StatefulSet', helm),
      /put it in quotes/,
    )
  })

test('a switch that is given as the text "false" is off', () => {
  assert.equal(withValuesFile('monitoring: { podMonitor: "false" }', 'PodMonitor'), undefined)
})

test('the Service of the console leads only to ready pods with a metadata node, and its names are allowed', () => {
  const service = (...values: string[]) =>
    ofKind('Service', values).find(({ metadata }) => metadata.name === 'dmq-console')
  const ours = { 'app.kubernetes.io/name': 'dmq', 'app.kubernetes.io/instance': 'dmq' }
  const { metadata, spec } = service('console.annotations.backend=https')
  assert.deepEqual(spec, { selector: ours, ports: [{ name: 'metadata', port: 9091 }] })
  assert.deepEqual(metadata.annotations, { backend: 'https' })
  assert.deepEqual(service('servers=4').spec.selector, {
    ...ours,
    'statefulset.kubernetes.io/pod-name': 'dmq-0',
  })
  const [{ args }] = statefulSet(['env.SERVER_ALLOWED_HOSTS=dmq.example.org']).spec.template.spec.containers
  const names = ['dmq', 'dmq-console'].flatMap(name =>
    ['', '.prod', '.prod.svc', '.prod.svc.cluster.local'].map(end => name + end),
  )
  assert.ok(args.includes(`--allowed-hosts=${names},dmq.example.org`), args.join(' '))
})

test('the pod of the upgrade check starts without the Secrets, and those of the servers wait for them', () => {
  const areOptional = ({ spec }: any) => spec.template.spec.volumes.map(({ secret }: any) => secret.optional)
  assert.deepEqual(areOptional(ofKind('Job', SECURE)[0]), [true, true])
  assert.deepEqual(areOptional(statefulSet(SECURE)), [undefined, undefined])
})

test('two renderings are equal, and further servers leave the pods as they are', () => {
  output(tool('helm'), ['lint', '--strict', CHART, ...REQUIRED.flatMap(value => ['--set', value])])
  assert.equal(rendered([OUTSIDE]), rendered([OUTSIDE]))
  assert.deepEqual(statefulSet([OUTSIDE, 'servers=5']).spec.template, statefulSet([OUTSIDE]).spec.template)
})

test('the chart is never insecure by itself, and refuses values that cannot work', () => {
  assert.throws(() => rendered(['insecure=false']), /set insecure=true/)
  assert.throws(() => rendered(['servers=2']), /each voter needs a server/)
  assert.throws(
    () => rendered(['outside.address=kafka.example.org:9093', 'outside.insecure=true']),
    /an address of its own/,
  )
  assert.throws(() => rendered(['voters=0']), /at least one/)
  assert.throws(() => rendered(['secondListener=true']), /set tlsSecret too/)
  assert.throws(() => rendered([...SECURE, 'secondListener=true', OUTSIDE]), /only one of them/)
  assert.throws(() => rendered([...SECURE, ...BACKUP]), /set backup.user/)
  assert.throws(
    () => rendered([...SECURE, ...BACKUP, ...BACKUP_LOGIN.slice(0, 2)]),
    /Set backup.withUsers=true/,
  )
  assert.throws(() => rendered([OUTSIDE, 'outside.insecure=false']), /set outside.insecure=true/)
  assert.ok(
    statefulSet([]).spec.template.spec.affinity.podAntiAffinity
      .requiredDuringSchedulingIgnoredDuringExecution,
  )
  assert.throws(() => rendered([...BACKUP, 'backup.withUsers=true']), /login of an administrator/)
  assert.throws(() => rendered(['tlsSecret=tls', ...BACKUP, ...BACKUP_LOGIN]), /set secondListener=true/)
})

test('a value that would have no effect is refused', () => {
  assert.throws(() => rendered(['outside.annotations.a=b']), /outside.address makes/)
  assert.throws(() => rendered(['monitoring.labels.release=stack']), /set one of those too/)
  for (const half of BACKUP) assert.throws(() => rendered([half]), /a backup needs both/)
})

test('the values of the last release, which --reuse-values puts in the place of the defaults, give the same objects', () => {
  using folder = scratch()
  cpSync(CHART, folder.path, { recursive: true })
  const old = output('git', ['show', `${OLD_RELEASE}:deploy/helm/dmq/values.yaml`], { cwd: root })
  writeFileSync(join(folder.path, 'values.yaml'), old)
  // Its default lets servers share a node, and such pods must still find one.
  for (const values of [SECURE, BACKUP])
    assert.equal(rendered(values, [], folder.path), rendered([...values, 'onePerNode=false']))
})

test('upgrades and rollbacks are checked first, except for a recovery, and on request', () => {
  const hooks = (...values: string[]) =>
    ofKind('Job', values).map(({ metadata }) => metadata.annotations['helm.sh/hook'])
  assert.deepEqual(hooks(), ['pre-upgrade,pre-rollback'])
  // Without a cluster to look at, this may be an upgrade from three servers to one.
  assert.deepEqual(hooks('servers=1,voters=1'), ['pre-upgrade'])
  for (const values of ['recoveryPods={0}', 'upgradeCheck.enabled=false'])
    assert.deepEqual(hooks(values), [], values)
})

test('no selector takes the pod of a check, a backup or a recovery for a server', () => {
  const values = [...BACKUP, 'podLabels.app\\.kubernetes\\.io/name=dmq', 'podLabels.team=7']
  const pods = [
    ofKind('Job', values)[0].spec.template,
    ofKind('CronJob', values)[0].spec.jobTemplate.spec.template,
    ofKind('Pod', [...values, 'recoveryPods={0}'])[0],
  ]
  const name = 'app.kubernetes.io/name'
  assert.deepEqual(
    pods.map(({ metadata: { labels } }) => [labels[name], labels.team]),
    ['upgrade-check', 'backup', 'recovery'].map(job => [`dmq-${job}`, '7']),
  )
  const selectors = [
    ...ofKind('Service', values).map(({ spec }) => spec.selector),
    ofKind('PodDisruptionBudget', values)[0].spec.selector.matchLabels,
    statefulSet(values).spec.template.spec.topologySpreadConstraints[0].labelSelector.matchLabels,
  ]
  for (const selector of selectors) assert.equal(selector[name], 'dmq')
})

test('readiness and the return of leaderships wait until caches have forgotten the old address', () => {
  const delays = (...values: string[]) => {
    const [{ readinessProbe, env }] = statefulSet(values).spec.template.spec.containers
    const balance = env.filter(({ name }: any) => name === 'LEADER_BALANCE_DELAY_MS')
    return [readinessProbe.initialDelaySeconds, ...balance.map(({ value }: any) => value)]
  }
  assert.deepEqual(delays(), [35, '35000'])
  assert.deepEqual(delays('dnsCacheSeconds=0'), [0, '10000'])
  assert.deepEqual(delays('env.LEADER_BALANCE_DELAY_MS=0'), [35, '0'])
})

test('a backup gets neither key of the servers, and pauses for a recovery', () => {
  const backup = (...more: string[]) =>
    ofKind('CronJob', [...SECURE, ...BACKUP, ...BACKUP_LOGIN, ...more])[0].spec
  const { volumes } = backup('backup.withUsers=true').jobTemplate.spec.template.spec
  const sources = volumes.flatMap((volume: any) => volume.projected?.sources ?? volume)
  assert.deepEqual(
    sources.flatMap(({ secret }: any) => secret ?? []),
    [{ name: 'dmq-tls', items: [{ key: 'ca.crt', path: 'ca.crt' }] }],
  )
  assert.deepEqual([backup().suspend, backup('recoveryPods={0}').suspend], [false, true])
})

test('misspelt values are refused, and those of a parent chart are not', () => {
  for (const [value, named] of [
    ['replicas=5', /replicas/],
    ['storage.sise=1Ti', /sise/],
    ['servers=three', /servers/],
    ['upgradeCheck.enable=false', /enable/],
    ['outside.type=Nodeport', /type/],
  ] as const)
    assert.throws(
      () => rendered([value]),
      ({ stderr }: any) => /schema/.test(stderr) && named.test(stderr),
    )
  assert.equal(rendered(['global.region=eu', 'enabled=true']), rendered())
})

test('pull secrets, labels, annotations, a priority, options from a Secret and free ids take effect', () => {
  const values = [OUTSIDE, ...OF_A_COMPANY, 'monitoring.podMonitor=true', 'monitoring.labels.release=stack']
  const { metadata, spec } = statefulSet(values).spec.template
  const ours = { 'app.kubernetes.io/name': 'dmq', 'app.kubernetes.io/instance': 'dmq' }
  assert.deepEqual(metadata, { labels: { ...ours, team: '7' }, annotations: { inject: 'false' } })
  assert.deepEqual(
    [spec.imagePullSecrets, spec.priorityClassName, spec.containers[0].envFrom],
    [[{ name: 'pull' }], 'high', [{ secretRef: { name: 'options' } }]],
  )
  const idsOf = ({ securityContext: ids }: any) => [ids.runAsUser, ids.runAsGroup, ids.fsGroup]
  assert.deepEqual(idsOf(spec), [undefined, undefined, undefined])
  assert.deepEqual(
    idsOf(statefulSet(['securityContext.fsGroup=1000680000']).spec.template.spec),
    [1000, 1000, 1000680000],
  )

  const objects = objectsIn(rendered(values))
  const metadataOf = (kind: string, name: string) =>
    objects.find(object => object.kind === kind && object.metadata.name === name).metadata
  assert.deepEqual(
    [
      metadataOf('Service', 'dmq').annotations,
      metadataOf('Service', 'dmq-2').annotations,
      metadataOf('PodMonitor', 'dmq').labels,
    ],
    [{ owner: 'billing' }, { internal: 'true' }, { ...ours, release: 'stack' }],
  )
})

test('NodePort: each broker has the node port that it advertises', () => {
  const values = [
    'outside.address=kafka.example.org:31092',
    'outside.insecure=true',
    'outside.type=NodePort',
    'storageNodes=2',
  ]
  const nodePorts = objectsIn(rendered(values))
    .filter(({ spec }) => spec.type === 'NodePort')
    .map(({ spec }) => spec.ports.map(({ nodePort }: any) => nodePort))
  assert.deepEqual(nodePorts, [
    [31092, 31102],
    [31093, 31103],
    [31094, 31104],
  ])
  assert.ok(statefulSet(values).spec.template.spec.containers[0].args.includes('--advertise-step=1'))
  assert.throws(() => rendered([...values, 'servers=11']), /would share node ports/)
})

test('storageNodes: each node has its ports outside and for Prometheus, and the probes ask the whole server', () => {
  const values = [OUTSIDE, 'storageNodes=2', 'monitoring.podMonitor=true']
  const objects = objectsIn(rendered(values))
  const [container] = statefulSet(values).spec.template.spec.containers
  const portOf = (name: string) => container.ports.find((port: any) => port.name === name).containerPort
  assert.ok(['--storage-nodes=2', '--health-port=8080'].every(flag => container.args.includes(flag)))
  for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe'])
    assert.equal(portOf(container[probe].httpGet.port), 8080)
  const outside = objects.find(({ metadata }) => metadata.name === 'dmq-1').spec.ports
  assert.deepEqual(
    outside.map(({ port, targetPort }: any) => [port, portOf(targetPort)]),
    [
      [31092, 9093],
      [31102, 9103],
    ],
  )
  const scraped = objects.find(({ kind }) => kind === 'PodMonitor').spec.podMetricsEndpoints
  assert.deepEqual(
    scraped.map(({ port }: any) => portOf(port)),
    [8081, 8091, 9091],
  )
  assert.throws(() => rendered(['storageNodes=0']), /a number from 1 to 64/)
})

test('the chart gives Prometheus both nodes of voters, and our alerts', () => {
  const alerts = ['--set-file', `monitoring.alerts=${join(root, 'docs', 'alerts.yml')}`]
  const objects = objectsIn(rendered(['monitoring.podMonitor=true', 'servers=5'], alerts))
  const specOf = (kind: string) => objects.find(object => object.kind === kind).spec
  assert.equal(specOf('PodMonitor').podMetricsEndpoints[1].relabelings[1].regex, 'dmq-(0|1|2)')
  const rules = specOf('PrometheusRule').groups.flatMap((group: any) => group.rules)
  assert.match(
    rules.find(({ alert }: any) => alert === 'DmqDiskLow').annotations.summary,
    /\{\{ \$labels.instance \}\}/,
  )
})

test('Prometheus reaches a secure cluster with TLS and a login', () => {
  const values = [...SECURE, 'monitoring.podMonitor=true']
  assert.throws(() => rendered(values), /monitoring.loginSecret/)
  const { spec } = objectsIn(rendered([...values, 'monitoring.loginSecret=scraper'])).find(
    ({ kind }) => kind === 'PodMonitor',
  )
  assert.deepEqual(
    spec.podMetricsEndpoints.map(({ scheme, tlsConfig, basicAuth }: any) => [
      scheme,
      tlsConfig.ca.secret.name,
      basicAuth.password.name,
    ]),
    Array(2).fill(['https', 'dmq-tls', 'scraper']),
  )
})

test('servers get the bucket of tiered storage, and an account that may read their racks too', () => {
  const values = [...TIER, 'rackLabel=topology.kubernetes.io/zone']
  const { serviceAccountName, containers } = ofKind('StatefulSet', values)[0].spec.template.spec
  assert.deepEqual(
    containers[0].args.filter((arg: string) => arg.startsWith('--tier')),
    ['--tier-bucket=s3://events/prod', '--tier-endpoint=http://s3.example.org'],
  )
  assert.deepEqual(
    [serviceAccountName, ofKind('ClusterRoleBinding', values)[0].subjects[0].name],
    ['events', 'events'],
  )
})
