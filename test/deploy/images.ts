import { cpSync, existsSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { root } from '../harness/program.ts'
import { output } from './tools.ts'

const PROGRAMS = ['/bin/sh', '/usr/bin/env', '/bin/rm', '/bin/mkdir', '/bin/chown', '/bin/cat', '/bin/sleep']

/** Builds images with buildah, in a folder. Their bases are made from this machine's programs: no registry of images is needed. */
export class Images {
  readonly #folder: string
  #hasBase = false

  constructor(folder: string) {
    this.#folder = folder
  }

  buildah(...args: string[]): string {
    const storage = ['--root', `${this.#folder}/images`, '--runroot', `${this.#folder}/run`]
    const env = { ...process.env, BUILDAH_ISOLATION: 'chroot' }
    return output('buildah', [...storage, '--storage-driver', 'vfs', ...args], { env }).trim()
  }

  /** Builds the image of a commit, as its manual says. */
  build(name: string, commit: string): void {
    if (!this.#hasBase) this.#makeBase()
    // Packing builds anew, so it gets a clone of its own.
    const clone = join(this.#folder, `clone-${commit}`)
    output('git', ['clone', '--quiet', root, clone])
    output('git', ['checkout', '--quiet', commit], { cwd: clone })
    output('npm', ['pack'], { cwd: clone })
    const file = join(clone, 'deploy', 'Containerfile')
    this.buildah('build', '--pull=never', '--build-arg', 'BASE=localhost/base', '-f', file, '-t', name, clone)
  }

  /** Builds an image that does nothing. Kubernetes runs one in each pod, to hold its namespaces. */
  buildPause(name: string): void {
    const files = join(this.#folder, 'pause')
    copyPrograms(files, ['/bin/sleep'])
    this.#commit(name, files, ['--entrypoint', '["/bin/sleep", "infinity"]'])
  }

  #makeBase(): void {
    const files = join(this.#folder, 'base')
    copyPrograms(files, PROGRAMS)
    copyNode(files)
    for (const name of ['tmp', 'etc', 'proc', 'dev', 'root'])
      mkdirSync(join(files, name), { recursive: true })
    writeFileSync(join(files, 'etc', 'hosts'), '')
    writeFileSync(join(files, 'etc', 'nsswitch.conf'), 'hosts: files dns\n')
    const registry = output('npm', ['config', 'get', 'registry']).trim()
    const variables = ['PATH=/usr/local/bin:/usr/bin:/bin', `npm_config_registry=${registry}`]
    const authorities = process.env.NODE_EXTRA_CA_CERTS
    if (authorities !== undefined && existsSync(authorities)) {
      copy(authorities, join(files, 'etc', 'authorities.pem'))
      variables.push('NODE_EXTRA_CA_CERTS=/etc/authorities.pem')
    }
    const settings = variables.flatMap(one => ['--env', one])
    this.#commit('base', files, settings)
    this.#hasBase = true
  }

  #commit(name: string, files: string, settings: readonly string[]): void {
    const container = this.buildah('from', 'scratch')
    this.buildah('copy', container, files, '/')
    this.buildah('config', ...settings, container)
    this.buildah('commit', container, name)
  }
}

function copy(from: string, to: string): void {
  if (!existsSync(to)) cpSync(from, to, { recursive: true, dereference: true })
}

function librariesOf(program: string): string[] {
  return output('ldd', [program]).match(/\/\S+/g) ?? []
}

function copyPrograms(files: string, programs: readonly string[]): void {
  for (const path of [...programs, ...programs.flatMap(librariesOf)]) copy(path, join(files, path))
}

function copyNode(files: string): void {
  const libraries = librariesOf(process.execPath)
  const libc = libraries.find(path => path.endsWith('/libc.so.6'))!
  for (const path of [...libraries, join(dirname(libc), 'librt.so.1')]) {
    // The image has no cache of the loader, which tells where this machine has the libraries of another compiler.
    const place = basename(path).startsWith('ld-') ? path : join(dirname(libc), basename(path))
    copy(path, join(files, place))
  }
  copy(process.execPath, join(files, 'usr/local/bin/node'))
  const npm = dirname(dirname(realpathSync(output('sh', ['-c', 'command -v npm']).trim())))
  copy(npm, join(files, 'usr/local/lib/node_modules/npm'))
  symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(files, 'usr/local/bin/npm'))
}
