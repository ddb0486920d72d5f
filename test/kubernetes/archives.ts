import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Images } from '../deploy/images.ts'
import { OLD_RELEASE, output, scratch } from '../deploy/tools.ts'
import { root } from '../harness/program.ts'

export const PAUSE = 'localhost/pause:1'
export const IMAGE = 'localhost/dmq:new'
export const OLD_IMAGE = 'localhost/dmq:old'

const KEPT = join(root, '.dmq', 'deploy-images')
const BUILDER = readFileSync(join(import.meta.dirname, '..', 'deploy', 'images.ts'), 'utf8')
const SOURCES = [
  'src',
  'bin',
  'scripts/build.ts',
  'scripts/bundle.ts',
  'package.json',
  'package-lock.json',
  'deploy/Containerfile',
]

/** Returns the files of the images that the nodes need. The new one is of the last commit. Each is kept until its sources change. */
export function archives(): string[] {
  using folder = scratch()
  const images = new Images(folder.path)
  const git = (...args: string[]): string => output('git', args, { cwd: root })
  const archive = (image: string, sources: string, build: () => void): string => {
    const prefix = image.replaceAll(/\W/g, '-')
    const hash = createHash('sha256').update(`${process.version} ${BUILDER} ${sources}`).digest('hex')
    const path = join(KEPT, `${prefix}-${hash.slice(0, 12)}.tar`)
    if (existsSync(path)) return path
    for (const name of readdirSync(KEPT)) if (name.startsWith(prefix)) rmSync(join(KEPT, name))
    build()
    images.buildah('push', image, `docker-archive:${path}.part:${image}`)
    renameSync(`${path}.part`, path)
    return path
  }

  mkdirSync(KEPT, { recursive: true })
  return [
    archive(PAUSE, '', () => images.buildPause(PAUSE)),
    archive(OLD_IMAGE, OLD_RELEASE, () => images.build(OLD_IMAGE, OLD_RELEASE)),
    archive(IMAGE, git('ls-tree', 'HEAD', ...SOURCES), () => images.build(IMAGE, 'HEAD')),
  ]
}
