import type { Job } from 'dmq-queue'

/** `steps` has the result of each finished step, by its name. */
export type WithSteps<Value> = Value & { steps?: Record<string, unknown> }

type Step = <Result>(name: string, run: () => Promise<Result>) => Promise<Result>

/** Returns a function that runs a step and stores its result in the job. In a later attempt it only returns that result. */
export function stepsOf<Value>(job: Job<WithSteps<Value>>): Step {
  const steps = { ...job.value.steps }
  return async <Result>(name: string, run: () => Promise<Result>) => {
    if (!Object.hasOwn(steps, name)) {
      job.signal.throwIfAborted()
      // JSON would leave out a step whose result is undefined.
      steps[name] = (await run()) ?? null
      await job.update({ ...job.value, steps })
    }
    return steps[name] as Result
  }
}
