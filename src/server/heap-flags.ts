import { flushCompileCache } from 'node:module'
import { setFlagsFromString } from 'node:v8'

const MIB = 1024 * 1024

/**
 * Flags that keep the heap of nodes and of `dmq copy` small. They are read when Node starts, so the starter of a node must pass them: `bin/dmq.mjs` begins again with
 * them, and `dmq up` has them from the start.
 *
 * | flag | why |
 * |---|---|
 * | `--max-semi-space-size` | Space for new objects. By default it grows to 128 MiB and stays there. Nearly all die within a turn of the loop: less will do. |
 */
export const HEAP_FLAGS: readonly string[] = ['--max-semi-space-size=8']

/** Returns the flags that are named neither on the command line of a process nor in `NODE_OPTIONS`. */
export function missingHeapFlags(execArgv: readonly string[], nodeOptions = ''): string[] {
  const named = new Set([...execArgv, ...nodeOptions.split(' ')].map(nameOf))
  return HEAP_FLAGS.filter(flag => !named.has(nameOf(flag)))
}

function nameOf(flag: string): string {
  return flag.split('=')[0]!.replaceAll('_', '-')
}

/**
 * Makes Node collect garbage earlier. By default the heap may grow to four times the size of its live objects before it is
 * collected, and memory that was once taken for it is not soon given back. The live objects are small (partitions and topics lie
 * in columns), so a collection is cheap.
 *
 * Named on the command line, this flag would void the cached code of Node itself and of our modules, and every start would take
 * 100 ms more. So it is set when all is loaded, after the compiled code was saved.
 */
export function keepHeapTight(): void {
  flushCompileCache()
  letHeapGrow(GROWTH_PERCENT.usual)
}

/** By how much the heap grows beyond its live objects before the next full collection. */
export const GROWTH_PERCENT = { usual: 40, nearLimit: 10 }

export function letHeapGrow(percent: number): void {
  setFlagsFromString(`--heap-growing-percent=${percent}`)
}

/**
 * Keeps V8 from making objects in the old heap because earlier ones from the same line lived long. Requests that wait
 * for a sync teach it that. Their successors then stay until a full collection, with all that they refer to.
 */
export function startObjectsYoung(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}

/**
 * Returns the environment for a node process. Node's pool has four threads by default: the syncs of segments would
 * take them all, and the journal would wait behind those.
 *
 * glibc gives each of those threads an arena, and keeps freed blocks of up to 32 MiB once it has seen such. Both count against `--memory`.
 */
export function withThreads(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return {
    UV_THREADPOOL_SIZE: '12',
    MALLOC_ARENA_MAX: '2',
    MALLOC_MMAP_THRESHOLD_: `${2 * MIB}`,
    MALLOC_TRIM_THRESHOLD_: `${4 * MIB}`,
    ...env,
  }
}
