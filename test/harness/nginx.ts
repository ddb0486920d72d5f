import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from './ports.ts'
import { until } from './until.ts'

export const LACKS_NGINX = spawnSync('nginx', ['-v']).status !== 0 && 'needs nginx'

/** A real nginx as a reverse proxy. Only its paths and its port differ from the defaults. */
export class Nginx {
  readonly url: string
  readonly #folder: string
  readonly #child: ChildProcess

  static async before(target: string, settings = ''): Promise<Nginx> {
    const [port] = await freePorts(1)
    const nginx = new Nginx(port!, target, settings)
    await until('nginx listens', () =>
      fetch(`${nginx.url}/health/live`).then(
        ({ ok }) => ok,
        () => false,
      ),
    )
    return nginx
  }

  private constructor(port: number, target: string, settings: string) {
    this.url = `http://127.0.0.1:${port}`
    const folder = mkdtempSync(join(tmpdir(), 'dmq-nginx-'))
    this.#folder = folder
    // Started by root, it writes large bodies as another user.
    chmodSync(folder, 0o755)
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      kind => `${kind}_temp_path ${folder}/${kind};`,
    )
    const server = `server { listen 127.0.0.1:${port}; location / { proxy_pass ${target}; } }`
    const main = `daemon off; pid ${folder}/pid; error_log ${folder}/errors; events {}`
    writeFileSync(
      join(folder, 'conf'),
      `${main} http { access_log off; ${paths.join(' ')} ${settings} ${server} }`,
    )
    this.#child = spawn('nginx', ['-c', join(folder, 'conf')], { stdio: 'ignore' })
  }

  errors(): string {
    return readFileSync(join(this.#folder, 'errors'), 'utf8')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.kill()) await once(this.#child, 'exit')
    rmSync(this.#folder, { recursive: true })
  }
}
