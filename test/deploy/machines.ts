// Machines with systemd as process 1, sshd and Node, on a network that leads nowhere else.
//
//   this process
//   └─ the fence: namespaces of its own, a bridge, a read-only root, and a cgroup below ours
//      └─ for each machine systemd-nspawn, on an overlay of the image, some layers, and a disk of its own
//
// The first process of the fence reads a pipe from this one. When that closes, the kernel ends all machines.

import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { root } from '../harness/program.ts'
import { explainers, until, within } from '../harness/until.ts'
import { output, scratch } from './tools.ts'

/** What is kept from one run to the next. */
export const CACHE = join(root, '.dmq', 'machines')

const NAMES = ['host1', 'host2', 'host3', 'host4', 'laptop', 'monitor'] as const
export type Name = (typeof NAMES)[number]

const PATH = '/usr/local/bin:/usr/bin:/usr/sbin'

/** A script may install a package on one machine after the other. */
const SCRIPT_MS = 900_000

export type Result = { readonly code: number | null; readonly out: string; readonly err: string }

export class Machine {
  readonly name: Name
  /** Of its systemd, as this process sees it. */
  readonly #pid: number
  readonly #ended: Promise<unknown>
  readonly #explain = (): string => `${this.name}:\n${this.#lastLines()}`

  constructor(name: Name, pid: number, ended: Promise<unknown>) {
    this.name = name
    this.#pid = pid
    this.#ended = ended
    explainers.add(this.#explain)
    void ended.then(() => explainers.delete(this.#explain))
  }

  /** Returns the path at which this process reaches a file of the machine. */
  file(path: string): string {
    return `/proc/${this.#pid}/root${path}`
  }

  /** Runs commands in root's shell, up to the first that fails. */
  async attempt(script: string, input = ''): Promise<Result> {
    const child = spawn('nsenter', this.#entering(script))
    // A script need not read its input.
    child.stdin.on('error', () => {}).end(input)
    const ended = Promise.all([once(child, 'close'), text(child.stdout), text(child.stderr)])
    const [[code], out, err] = await within(`on ${this.name}: ${script}`, ended, SCRIPT_MS)
    return { code, out, err }
  }

  /** The same for commands that must succeed. Returns their output. */
  async run(script: string, input?: string): Promise<string> {
    const { code, out, err } = await this.attempt(script, input)
    if (code === 0) return out.trim()
    const logs = Array.from(explainers, explain => explain())
    assert.fail([`exit code ${code} on ${this.name}: ${script}`, out, err, ...logs].join('\n'))
  }

  /** Returns the words that start these commands in root's shell, for a program that runs beside the test. */
  command(script: string): [string, ...string[]] {
    return ['nsenter', ...this.#entering(script)]
  }

  /** Cuts the power. Its disk is never used again. */
  async lose(): Promise<void> {
    process.kill(this.#pid, 'SIGKILL')
    await within(`${this.name} is off`, this.#ended)
  }

  #entering(script: string): string[] {
    const shell = ['bash', '-e', '-o', 'pipefail', '-c', `cd; ${script}`]
    return ['--target', `${this.#pid}`, '--all', 'env', '-i', `PATH=${PATH}`, 'HOME=/root', ...shell]
  }

  #lastLines(): string {
    const script = 'journalctl -q -u dmq -u prometheus -n 15 -o cat | cut -c -400'
    return spawnSync('nsenter', this.#entering(script), { encoding: 'utf8' }).stdout
  }
}

export class Machines {
  readonly #home = scratch()
  readonly #image = join(CACHE, 'debian')
  readonly #cgroups = ownCgroups().map(path => join(path, `dmq-machines-${process.pid}`))
  readonly #fence: ChildProcess
  readonly #closed: Promise<unknown>
  readonly #isUp: Promise<unknown>
  #boots = 0

  constructor() {
    execFileSync(join(root, '.ci', 'machine-image'), [this.#image], { stdio: 'inherit' })
    const { path } = this.#home
    makeBaseLayer(join(path, 'base'), this.#image)
    const script = `
      mount --bind ${path} ${path}
      mount -t tmpfs tmpfs /run
      mount -o remount,bind,ro /
      ip link add lan up type bridge
      echo up
      exec cat`
    const namespaces = ['--net', '--mount', '--pid', '--uts', '--ipc', '--fork', '--mount-proc']
    const fence = spawn('unshare', [...namespaces, 'sh', '-ec', script], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#fence = fence
    this.#closed = once(fence, 'close')
    this.#isUp = Promise.race([
      once(fence.stdout, 'data'),
      this.#closed.then(() => assert.fail('machines need root and iproute2')),
    ])
  }

  /** Starts a machine with an empty disk. `layers`: folders whose files it has, beside those of the image. */
  async boot(name: Name, layers: readonly string[] = []): Promise<Machine> {
    await this.#isUp
    const id = `machine${++this.#boots}`
    const folder = join(this.#home.path, id)
    const lower = [...layers, join(this.#home.path, 'base'), this.#image].join(':')
    const script = `
      for cgroup in ${this.#cgroups.join(' ')}; do mkdir -p $cgroup/${id}; echo $$ > $cgroup/${id}/cgroup.procs; done
      ip netns add ${id}
      ip link add ${id} master lan up type veth peer name eth0 address ${macOf(name)} netns ${id}
      ip -n ${id} address add ${addressOf(name)}/24 dev eth0
      ip -n ${id} link set eth0 up
      ip -n ${id} link set lo up
      mkdir -p ${folder}/root ${folder}/disk ${folder}/work
      mount -t overlay -o lowerdir=${lower},upperdir=${folder}/disk,workdir=${folder}/work overlay ${folder}/root
      systemd-nspawn --quiet --directory ${folder}/root --machine ${name} --network-namespace-path /run/netns/${id} \\
        --register no --keep-unit --link-journal no --resolv-conf off --timezone off --console pipe /lib/systemd/systemd || true
      ip link delete ${id}`
    const inside = ['--target', `${childOf(this.#fence.pid!)}`, '--all', 'sh', '-ec', script]
    const env = { PATH, SYSTEMD_NSPAWN_LOCK: '0', TMPDIR: '/run' }
    const child = spawn('nsenter', inside, { env, stdio: ['ignore', 'ignore', 'pipe'] })
    const complaints = text(child.stderr)
    const pid = await until(`${name} boots`, async () => {
      if (child.exitCode !== null) assert.fail(await complaints)
      return systemdBelow(child.pid!)
    })
    const machine = new Machine(name, pid, once(child, 'close'))
    await until(
      `sshd runs on ${name}`,
      async () => (await machine.attempt('systemctl is-active ssh')).code === 0,
    )
    return machine
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#fence.stdin!.end()
    await within('the machines are off', this.#closed)
    for (const path of this.#cgroups)
      await until(`${path} is empty`, async () => {
        mkdirSync(path, { recursive: true })
        return spawnSync('find', [path, '-depth', '-type', 'd', '-delete']).status === 0
      })
    this.#home[Symbol.dispose]()
  }
}

function addressOf(name: Name): string {
  return `192.0.2.${NAMES.indexOf(name) + 1}`
}

/** A replaced machine keeps its MAC address. Otherwise the stale ARP entries of the others can make a connection to it time out. */
function macOf(name: Name): string {
  return `02:00:00:00:00:0${NAMES.indexOf(name) + 1}`
}

/** Returns the cgroups of this process in the hierarchies that systemd writes to: one with cgroups v2, two in the hybrid layout. */
function ownCgroups(): string[] {
  const own = readFileSync('/proc/self/cgroup', 'utf8')
  const mounts = readFileSync('/proc/self/mounts', 'utf8')
  const hierarchies = [
    [/^\S+ (\S+) cgroup2 /m, /^0::(.*)/m],
    [/^\S+ (\S+) cgroup \S*name=systemd/m, /:name=systemd:(.*)/],
  ] as const
  return hierarchies
    .filter(([mount]) => mount.test(mounts))
    .map(([mount, path]) => join(mount.exec(mounts)![1]!, path.exec(own)![1]!))
}

function childOf(pid: number): number {
  return Number.parseInt(spawnSync('pgrep', ['-P', `${pid}`], { encoding: 'utf8' }).stdout, 10)
}

/** Null: it does not run yet. */
function systemdBelow(pid: number): number | null {
  const child = childOf(pid)
  if (Number.isNaN(child)) return null
  const name = spawnSync('ps', ['-o', 'comm=', `${child}`], { encoding: 'utf8' }).stdout
  return name === 'systemd\n' ? child : systemdBelow(child)
}

/** Makes what the manual takes for granted: names, Node with npm, and root's way in by ssh. */
function makeBaseLayer(folder: string, image: string): void {
  const write = (path: string, content: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
  write('etc/hosts', `127.0.0.1 localhost\n${NAMES.map(name => `${addressOf(name)} ${name}\n`).join('')}`)

  const npm = dirname(dirname(realpathSync(output('sh', ['-c', 'command -v npm']).trim())))
  cpSync(process.execPath, join(folder, 'usr/local/bin/node'))
  cpSync(npm, join(folder, 'usr/local/lib/node_modules/npm'), { recursive: true, dereference: true })
  symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(folder, 'usr/local/bin/npm'))

  write('root/.ssh/known_hosts', `* ${readFileSync(join(image, 'etc/ssh/ssh_host_ed25519_key.pub'))}`)
  const key = join(folder, 'root/.ssh/id_ed25519')
  output('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key])
  cpSync(`${key}.pub`, join(folder, 'root/.ssh/authorized_keys'))
}
