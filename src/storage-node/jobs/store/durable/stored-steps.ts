// Each step of a job is a record that holds the offset of the previous step. So storing a step writes only
// that step, and takes no memory.

import { limitFault } from 'dmq-wire/base/durable-limits'
import type { JobStep } from 'dmq-wire/rest/durable-schemas'
import { partRecord } from '../../log/job-keys.ts'
import { partsIdOf } from '../../rules/names.ts'
import type { Status } from '../../rules/status.ts'
import type { Store } from '../store.ts'
import { offsetAt, type Transaction } from '../transaction.ts'

type StoredStep = JobStep & { readonly before: number }

const NO_STEPS = { count: 0, bytes: 0, lastAt: 0 } as const

function recordNameOf(job: Status, number: number): string {
  return `${number} ${partsIdOf(job)}`
}

/** Returns why a job cannot have another step with this result, or null if it can. */
export function stepFault({ steps = NO_STEPS }: Status, result = ''): string | null {
  return limitFault('steps', steps, Buffer.byteLength(result))
}

/** Stores a step, and returns the job's new status, which the caller must store. */
export function withStep<Job extends Status>(
  transaction: Transaction,
  job: Job,
  step: Omit<JobStep, 'at'>,
): Job {
  const { count, bytes, lastAt } = job.steps ?? NO_STEPS
  const name = recordNameOf(job, count)
  const head = JSON.stringify({ ...step, at: transaction.now }).slice(0, -1)
  const steps = {
    count: count + 1,
    bytes: bytes + Buffer.byteLength(step.result ?? ''),
    lastAt: transaction.add(
      base => partRecord('step', name, `${head},"before":${offsetAt(lastAt, base)}}`),
      name,
      Buffer.byteLength(head),
    ),
  }
  return { ...job, steps }
}

export function withoutSteps<Job extends Status>(transaction: Transaction, job: Job): Job {
  for (let number = 0; number < (job.steps?.count ?? 0); number++)
    transaction.deletePart('step', recordNameOf(job, number))
  return job.steps === undefined ? job : { ...job, steps: undefined }
}

/**
 * Returns false if the open transaction has stored a step, which cannot be read until its batch is appended.
 */
export function hasReadableSteps({ steps }: Status): boolean {
  return (steps?.lastAt ?? 0) >= 0
}

/** Resolves with the steps of a job, oldest first. */
export async function stepsOf(store: Store, job: Status | undefined): Promise<JobStep[]> {
  const { count, lastAt } = job?.steps ?? NO_STEPS
  const steps: JobStep[] = []
  for (let offset: number = lastAt; steps.length < count;) {
    const value = (await store.recordAt(offset))?.value
    if (value == null) break
    const { before, ...step }: StoredStep = JSON.parse(value.toString())
    steps.push(step)
    offset = before
  }
  return steps.reverse()
}
