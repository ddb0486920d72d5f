import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { HELMS, type HelmVersion } from '../deploy/tools.ts'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'
import { ANY_NODE } from './addresses.ts'
import { IMAGE } from './archives.ts'
import type { Kubernetes } from './kubernetes.ts'
import type { Machine, Outcome, Shell } from './machine.ts'
import { commandsUnder } from './manual.ts'
import type { Pod } from './pod-watch.ts'

const CHART = 'deploy/helm/dmq'
/** For what includes the restart of a pod on a busy machine. */
const WAIT_MS = 600_000

/** The release `dmq` in a namespace of its own, and the shell of its operator. */
export class Release {
  readonly namespace: string
  /** Where the operator works. It has `deploy/` and `certs/`. */
  readonly folder: string
  /** Of the user `admin`; null: there is none yet. */
  password: string | null = null
  readonly #kubernetes: Kubernetes
  readonly #shell: Shell

  constructor(kubernetes: Kubernetes, namespace: string, helm: HelmVersion) {
    this.#kubernetes = kubernetes
    this.namespace = namespace
    this.folder = join(kubernetes.folder, 'releases', namespace)
    mkdirSync(this.folder, { recursive: true })
    symlinkSync(join(root, 'deploy'), join(this.folder, 'deploy'))
    const contexts = [{ name: 'own', context: { cluster: 'test', user: 'test', namespace } }]
    const config = { apiVersion: 'v1', kind: 'Config', contexts, 'current-context': 'own' }
    writeFileSync(join(this.folder, 'kubeconfig'), JSON.stringify(config))
    const KUBECONFIG = [this.folder, kubernetes.folder].map(folder => join(folder, 'kubeconfig')).join(':')
    this.#shell = {
      cwd: this.folder,
      env: { KUBECONFIG, PATH: `${dirname(HELMS[helm])}:${kubernetes.control.path}` },
    }
  }

  get control(): Machine {
    return this.#kubernetes.control
  }

  get service(): string {
    return `dmq.${this.namespace}.svc.cluster.local`
  }

  hostOf(pod: number): string {
    return `dmq-${pod}.dmq-servers.${this.namespace}.svc.cluster.local`
  }

  run(script: string): Promise<Outcome> {
    return this.control.run(script, this.#shell)
  }

  must(script: string): Promise<string> {
    return this.control.must(script, this.#shell)
  }

  /** Runs a command in the first pod, and returns its JSON. */
  async dmq(words: string): Promise<any> {
    return JSON.parse(await this.must(`kubectl exec dmq-0 -c dmq -- dmq ${words} --json`))
  }

  /** Installs by the manual, where only restricted pods may run. Pods ask for little, since each node has the cores of this machine. */
  async install(values: string, { chart = CHART, image = IMAGE } = {}): Promise<void> {
    const [certificate, secret] = commandsUnder('Helm')[0]!.replaceAll('default', this.namespace).split('\n')
    await this.must(`
      kubectl create namespace ${this.namespace}
      kubectl label namespace ${this.namespace} pod-security.kubernetes.io/enforce=restricted
      ${certificate},${this.service},${ANY_NODE}
      ${secret}
      helm install --wait dmq ${chart} --set image=${image},cpu=10m,onePerNode=false,${values}`)
  }

  async createAdministrator(): Promise<void> {
    this.password = (await this.dmq('user create admin --role admin')).secret
  }

  async upgrade(values: string): Promise<void> {
    await this.must(`helm upgrade --wait --timeout 10m dmq ${CHART} --reuse-values --set ${values}`)
  }

  /** Returns what Helm prints. */
  refusedUpgrade(values: string): Promise<string> {
    return this.refused(`helm upgrade dmq ${CHART} --reuse-values --set ${values}`)
  }

  /** The command must fail, and leave the StatefulSet as it is. Returns what it prints. */
  async refused(command: string): Promise<string> {
    const generation = () => this.must('kubectl get statefulset dmq -o jsonpath={.metadata.generation}')
    const before = await generation()
    const { code, output } = await this.run(command)
    assert.deepEqual([code, await generation()], [1, before], output)
    return output
  }

  get servers(): Pod[] {
    return this.#kubernetes.pods.in(this.namespace).filter(({ name }) => /^dmq-\d+$/.test(name))
  }

  /** Waits until a server's pod is as wanted, and returns it. */
  server(pod: number, what: string, isWanted: (pod: Pod) => boolean): Promise<Pod> {
    const look = async () => this.servers.find(one => one.name === `dmq-${pod}` && isWanted(one))
    return until(`dmq-${pod} ${what}`, look, WAIT_MS)
  }

  /** Returns the fewest servers that were ready at any moment of the work. */
  async fewestReadyDuring(work: () => Promise<unknown>): Promise<number> {
    let fewest = Number.POSITIVE_INFINITY
    const count = (): void => {
      fewest = Math.min(fewest, this.servers.filter(({ isReady }) => isReady).length)
    }
    this.#kubernetes.pods.listeners.add(count)
    count()
    await work().finally(() => this.#kubernetes.pods.listeners.delete(count))
    return fewest
  }

  async voters(): Promise<number[]> {
    return (await this.dmq('quorum')).voters.map(({ id }: any) => id).sort()
  }

  /** Asks without evicting. */
  async mayEvict(pod: number): Promise<boolean> {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: `dmq-${pod}` } }
    const path = `/api/v1/namespaces/${this.namespace}/pods/dmq-${pod}/eviction?dryRun=All`
    const { code, output } = await this.run(
      `kubectl create --raw '${path}' -f - <<< '${JSON.stringify(eviction)}'`,
    )
    if (code !== 0) assert.match(output, /disruption budget/)
    return code === 0
  }

  async loseVolumes(...pods: number[]): Promise<void> {
    await this.must(`
      kubectl delete pvc ${pods.map(pod => `data-dmq-${pod}`).join(' ')} --wait=false
      kubectl delete pod ${pods.map(pod => `dmq-${pod}`).join(' ')}`)
  }

  /** Returns the status of a GET, from outside the pods; 0: nobody answers. */
  async status(url: string, host = new URL(url).host): Promise<number> {
    const script = `http.get('${url}', { headers: { host: '${host}' } }, answer => console.log(answer.resume().statusCode))`
    return Number((await this.run(`node --eval "${script}"`)).stdout)
  }

  /** Returns what helps after a failure. */
  async report(): Promise<string> {
    const pods = this.#kubernetes.pods.in(this.namespace)
    const logs = pods.map(async ({ name, node, restarts, state }) => {
      const { output } = await this.run(`kubectl logs ${name} --all-containers --tail=15`)
      return `${name} on ${node}, ${restarts} restarts: ${state}\n${output.replaceAll(/(?<=^.{400}).+/gm, '')}`
    })
    const events = await this.run('kubectl events --types=Warning | tail')
    return [...(await Promise.all(logs)), events.output].join('\n')
  }

  async remove(): Promise<void> {
    await this.run(`kubectl delete namespace ${this.namespace} --wait=false`)
  }
}
