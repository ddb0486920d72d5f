import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import type { RunResult } from '../run.ts'
import { STEPS_PER_TURN } from '../world/steps.ts'
import type { Task } from './task.ts'

/**
 * A run that does not reach its next turn in this time hangs inside a step. A turn takes seconds, even on a busy machine. The whole
 * run is limited only by its number of steps.
 */
export const STALL_MS = 600_000

function forkWorker(): ChildProcess {
  return fork(join(import.meta.dirname, 'worker.ts'), { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
}

/** A worker process. Another one takes its place when it dies or hangs. */
export class Seat {
  readonly #startWorker: () => ChildProcess
  #child: ChildProcess | null = null

  constructor(startWorker = forkWorker) {
    this.#startWorker = startWorker
  }

  run(task: Task): Promise<RunResult> {
    this.#child ??= this.#startWorker()
    const child = this.#child

    return new Promise(resolve => {
      const finish = (result: RunResult): void => {
        clearTimeout(limit)
        child.removeAllListeners()
        resolve(result)
      }
      const lost = (text: string): void => {
        this.#child = null
        child.kill('SIGKILL')
        finish(failed(task, text))
      }
      const hangs = (): void => lost(`it hangs: fewer than ${STEPS_PER_TURN} steps in ${STALL_MS / 1000} s`)

      let limit = setTimeout(hangs, STALL_MS)
      child.on('message', (message: RunResult | 'turn') => {
        if (message !== 'turn') return finish(message)
        clearTimeout(limit)
        limit = setTimeout(hangs, STALL_MS)
      })
      child.once('exit', (code, signal) => lost(`the process ended with ${signal ?? code}`))
      child.send(task)
    })
  }

  /** Ends the run that is under way, whose result then says that its process has ended. */
  abandon(): void {
    this.#child?.kill('SIGKILL')
  }

  leave(): void {
    if (this.#child?.connected) this.#child.disconnect()
    this.#child = null
  }
}

function failed({ seed }: Task, text: string): RunResult {
  const failure = { invariant: 'process', text: `process: ${text}` }
  return { seed, failure, steps: 0, virtualMs: 0, wallMs: 0, counts: {}, digest: '' }
}
