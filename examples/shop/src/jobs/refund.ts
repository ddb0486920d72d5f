// A refund waits for a person if it is large, and its event is booked in a batch with others.

import type { BatchJob, Job } from 'dmq-queue'
import type { Order } from '../orders.ts'
import { callPartner } from '../partners.ts'
import { REFUNDED } from '../queues.ts'

export type Decision = { approved: boolean }
export type Refund = { order: string; cents: number; payment: string }

const UNCHECKED_CENTS_MAX = 10_000

/** Resolves with null if it is declined, or nobody has decided. */
export async function refund(job: Job<Order>): Promise<Refund | null> {
  const { id: order, cents } = job.value
  if (cents > UNCHECKED_CENTS_MAX) {
    const decision = await job.waitForSignal<Decision>('decision', { timeout: '3d' })
    if (!decision?.approved) return null
  }
  // The payment service refuses the refund of a payment that it has not settled.
  await job.sleep('settlement', '2s')
  const payment = await job.step('pay', () =>
    callPartner('refund', { order, cents }, { key: order, signal: job.signal }),
  )
  const value = { order, cents, payment }
  job.publish(REFUNDED, { key: order, value })
  return value
}

/** A retry may come in another batch, so the accounting tells entries apart by their payments. */
export async function book(jobs: BatchJob<Refund>[]): Promise<void> {
  const entries = jobs.map(({ value }) => value)
  await callPartner('ledger', { entries }, { key: crypto.randomUUID(), signal: jobs[0]!.signal })
}
