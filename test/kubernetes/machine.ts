import assert from 'node:assert/strict'
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { tool } from '../deploy/tools.ts'

const FENCE = join(import.meta.dirname, 'fence.sh')

export type Outcome = { readonly code: number; readonly stdout: string; readonly output: string }
export type Shell = { readonly cwd?: string; readonly env?: NodeJS.ProcessEnv; readonly input?: string }

/** A machine inside the fence of `fence.sh`. It ends with this process, however that ends. */
export class Machine {
  /** Of its first process. */
  readonly pid: number
  /** Its home, and the place of its logs. */
  readonly folder: string
  readonly #fence: ChildProcess
  readonly #closed: Promise<unknown>

  private constructor(fence: ChildProcess, pid: number, folder: string) {
    this.#fence = fence
    this.#closed = once(fence, 'close')
    this.pid = pid
    this.folder = folder
  }

  /** `shared`: the only folder that it can write. All machines of a cluster see it. */
  static async open(shared: string, name: string): Promise<Machine> {
    const folder = join(shared, name)
    mkdirSync(join(folder, 'tmp'), { recursive: true })
    // Detached, so that it outlives a Ctrl-C, and removes its cgroups.
    const fence = spawn(FENCE, ['open', cgroupOf(folder), shared], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    const [pid] = await Promise.race([once(fence.stdout, 'data'), once(fence.stdout, 'end')])
    assert.ok(pid !== undefined, `${name} does not start; it needs root on Linux`)
    const machine = new Machine(fence, Number(`${pid}`), folder)
    await machine.must(`hostname ${name}`)
    return machine
  }

  /** The PATH of its commands. */
  get path(): string {
    const programs = [join(dirname(this.folder), 'bin'), dirname(tool('helm')), dirname(process.execPath)]
    return [...programs, '/usr/sbin', '/usr/bin', '/sbin', '/bin'].join(':')
  }

  /** Returns the command line that runs a command here. Nothing of the caller's environment goes along: it may name proxies and clusters. */
  command(words: readonly string[], env: NodeJS.ProcessEnv = {}): [string, ...string[]] {
    const shared = dirname(this.folder)
    const variables = {
      PATH: this.path,
      HOME: this.folder,
      TMPDIR: join(this.folder, 'tmp'),
      KUBECONFIG: join(shared, 'kubeconfig'),
      ...env,
    }
    const settings = Object.entries(variables).map(([name, value]) => `${name}=${value}`)
    return [FENCE, 'enter', cgroupOf(this.folder), `${this.pid}`, 'env', '-i', ...settings, ...words]
  }

  /** Runs lines of bash up to the first that fails. */
  run(script: string, { cwd = this.folder, env, input = '' }: Shell = {}): Promise<Outcome> {
    const [program, ...args] = this.command(['bash', '--norc', '-eo', 'pipefail', '-c', script], env)
    return new Promise(resolve => {
      const child = execFile(program, args, { cwd, maxBuffer: 2 ** 28 }, (_, stdout, stderr) =>
        resolve({ code: child.exitCode ?? -1, stdout, output: stdout + stderr }),
      )
      child.stdin!.on('error', () => {}).end(input)
    })
  }

  /** The same, but it must succeed. Returns its standard output. */
  async must(script: string, shell?: Shell): Promise<string> {
    const { code, stdout, output } = await this.run(script, shell)
    assert.equal(code, 0, `${script}\n${output}`)
    return stdout
  }

  /** Starts a program that runs until the machine ends. It writes to NAME.log. */
  serve(name: string, words: readonly string[]): void {
    const path = join(this.folder, `${name}.log`)
    const log = openSync(path, 'a')
    const [program, ...args] = this.command(words)
    spawn(program, args, { cwd: this.folder, stdio: ['ignore', log, log] }).on('exit', () => {
      if (!this.#fence.stdin!.writableEnded)
        console.error(`${name} has ended:\n${readFileSync(path, 'utf8').slice(-2_000)}`)
    })
    closeSync(log)
  }

  /** Kills all its processes at once. Its folder stays. */
  async kill(): Promise<void> {
    this.#fence.stdin!.end()
    await this.#closed
  }
}

function cgroupOf(folder: string): string {
  return `${basename(dirname(folder))}-${basename(folder)}`
}
