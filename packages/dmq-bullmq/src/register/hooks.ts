// BullMQ keeps its default backend in a variable of each loaded copy. So each copy is served when Node has loaded that file, before any
// program can make a queue with it. Node loads BullMQ as CommonJS also for `import`, so one hook sees all copies that Node loads.
// `redis-watch.ts` tells of the others.

import { readFileSync } from 'node:fs'
import Module, { createRequire } from 'node:module'
import { join } from 'node:path'
import type { BackendFactory } from 'bullmq'
import { invalid } from '../../../dmq-queue/src/internal.ts'
import { dmqBackend } from '../index.ts'
import { optionsIn } from './environment.ts'
import { markAsKnown, watchConnections, watchEarlierConnections } from './redis-watch.ts'
import { preloadInSandboxes, type Sandbox } from './sandboxes.ts'
import { UPGRADE, warn } from './warn.ts'

/** `queue-base` is in every version, and each class that makes a queue loads it. */
const FILE =
  /^(.*)[\\/]dist[\\/](?:cjs|esm)[\\/](?:utils|classes)[\\/](create-backend|child|queue-base|redis-connection)\.js$/
/** A process may load this file twice: by `import` and by `require`, or from two copies of the package. */
const FACTORY = Symbol.for('dmq.bullmq.register')

/** Of the whole package, or of one of its files. */
type Exports = {
  readonly setDefaultBackendFactory?: (factory: BackendFactory) => void
  readonly Child?: { readonly prototype: object }
  readonly RedisConnection?: { readonly prototype: object }
}
type Loadable = Pick<NodeJS.Module, 'filename' | 'exports'> & { load(filename: string): void }

const shared = globalThis as { [FACTORY]?: BackendFactory }
if (shared[FACTORY] === undefined) {
  shared[FACTORY] = dmqBackend(optionsIn(process.env))
  watchConnections()
  for (const loaded of Object.values(createRequire(process.execPath).cache ?? {}))
    if (loaded?.loaded) serveFile(loaded, true)
  afterEachLoad(loaded => serveFile(loaded, false))
}

export function serveImported(bullmq: Exports): void {
  if (bullmq.setDefaultBackendFactory === undefined)
    throw invalid(
      `dmq-bullmq/register has found BullMQ 5 or older, which can keep its jobs only in Redis. ${UPGRADE}`,
    )
  serve(bullmq)
  const { prototype } = bullmq.RedisConnection!
  markAsKnown(prototype)
  watchEarlierConnections(prototype)
}

function serve({ setDefaultBackendFactory, Child }: Exports): void {
  setDefaultBackendFactory?.(shared[FACTORY]!)
  if (Child !== undefined) preloadInSandboxes(Child.prototype as Sandbox)
}

function serveFile({ filename, exports }: Omit<Loadable, 'load'>, isLate: boolean): void {
  const [, folder, file] = FILE.exec(filename ?? '') ?? []
  const version = folder === undefined ? null : bullMqVersionIn(folder)
  if (version === null) return
  const takesBackends = Number.parseInt(version, 10) >= 6
  if (takesBackends) serve(exports)
  const connection = exports.RedisConnection?.prototype
  if (connection !== undefined) markAsKnown(connection)
  if (connection !== undefined && takesBackends && isLate) watchEarlierConnections(connection)
  if (file === 'queue-base' && !takesBackends)
    warn(`BullMQ ${version} in ${folder} takes no backend, so its queues stay on Redis. ${UPGRADE}`)
}

/** Null: it is another package. The folder's name does not tell, because a package can be installed under an alias. */
function bullMqVersionIn(folder: string): string | null {
  try {
    const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    return name === 'bullmq' ? version : null
  } catch {
    return null
  }
}

/** The hooks of `module.registerHooks` run before a file does, and this needs its exports. */
function afterEachLoad(listener: (loaded: Loadable) => void): void {
  const prototype = Module.prototype as unknown as Loadable
  const { load } = prototype
  prototype.load = function (this: Loadable, ...given) {
    load.apply(this, given)
    listener(this)
  }
}
