// A sandboxed processor runs in a process or a thread of its own. That inherits Node's flags, but not an import, and not even the flags if
// its worker has an `execArgv`. So each sandbox is started with `--require`.

import { fileURLToPath } from 'node:url'
import { withoutLogin } from './environment.ts'

const PRELOADS = Symbol.for('dmq.bullmq.preloads')

type StartOptions = { readonly execArgv?: readonly string[]; readonly env?: unknown }

/** BullMQ's class `Child`. */
export type Sandbox = {
  opts: { readonly workerForkOptions?: StartOptions; readonly workerThreadsOptions?: StartOptions }
  init(): Promise<void>
  [PRELOADS]?: true
}

export function preloadInSandboxes(prototype: Sandbox): void {
  if (prototype[PRELOADS]) return
  prototype[PRELOADS] = true
  const { init } = prototype
  prototype.init = function (this: Sandbox) {
    this.opts = {
      ...this.opts,
      workerForkOptions: completed(this.opts.workerForkOptions),
      workerThreadsOptions: completed(this.opts.workerThreadsOptions),
    }
    // BullMQ reads these at once, and gives each sandbox a port of its own for `--inspect`. The program's other children must not get the flag.
    const { execArgv } = process
    process.execArgv = withPreload(execArgv)
    try {
      return init.call(this)
    } finally {
      process.execArgv = execArgv
    }
  }
}

function completed(options: StartOptions = {}): StartOptions {
  const { execArgv, env } = options ?? {}
  return {
    ...options,
    ...(execArgv && { execArgv: withPreload(execArgv) }),
    // A sandbox with an environment of its own is not meant to get the program's secrets.
    ...(typeof env === 'object' && env !== null && { env: { ...withoutLogin(process.env), ...env } }),
  }
}

function withPreload(execArgv: readonly string[]): string[] {
  return [...execArgv, '--require', registerFile()]
}

/** In an application's bundle this code has no file of its own. Node then looks for the package, and fails if there is none. */
function registerFile(): string {
  const file = import.meta.url?.replace(/\/hooks\.c?js$/, '/register.cjs')
  return file === import.meta.url ? 'dmq-bullmq/register' : fileURLToPath(file)
}
