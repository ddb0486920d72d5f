import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'

/** The processes that are started until the result is disposed of take a millisecond longer for each sync. It needs a C compiler. */
export function slowSyncs(folder: string): Disposable {
  const library = resolve(folder, 'slow-sync.so')
  mkdirSync(folder, { recursive: true })
  execFileSync('cc', [
    '-std=gnu23',
    '-O2',
    '-shared',
    '-fPIC',
    join(import.meta.dirname, 'slow-sync.c'),
    '-o',
    library,
    '-ldl',
  ])
  process.env.LD_PRELOAD = library
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(process.env, 'LD_PRELOAD') }
}
