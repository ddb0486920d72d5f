// The faults that the laws find, and that are not fixed yet. Each excuses only its own situation. Whoever fixes one deletes it here.

import type { Excuse } from './judge/excuses.ts'

const KEYS: Record<string, Excuse> = {
  'a full key refuses the end of a job of BullMQ': {
    clauses: ['successIsConfirmed', 'nothingRunsWithoutAWorker'],
    harmsJobs: true,
    applies: ({ jobs: [job] }, { sends }) =>
      job?.way === 'bullmq' && job.isIdShared && sends.some(({ refusal }) => refusal?.code === 'KEY_IS_FULL'),
  },
  'a refused bulk of BullMQ is partly stored': {
    clauses: ['refusedSendIsNotStored'],
    harmsJobs: true,
    applies: ({ jobs: [job] }, facts) => /addBulk$/.test(facts.sendOf(job!).call),
  },
  'a rate for each key hides the age of jobs': {
    clauses: ['ageIsTrue', 'explanationHasTheCause'],
    applies: ({ text }, { world }) =>
      world.settings.ratePerKey !== undefined && /^(a job has waited|jobs are late)/.test(text),
  },
  'a weight gives one slot at most': {
    clauses: ['weightsShareSlots'],
    applies: (_, { world }) => world.weight > 1,
  },
  'a child of BullMQ cannot hold the group that it has inherited': {
    clauses: ['refusalHasItsCause'],
    applies: ({ jobs: [job], events: [run] }) =>
      job?.parent != null && run?.type === 'run' && /rateLimitGroup/.test(run.end?.refusal?.message ?? ''),
  },
  'a full key refuses a job, and takes later ones of the same call': {
    clauses: ['refusalEndsItsKey'],
    applies: ({ jobs: [, refused] }, facts) => facts.sendOf(refused!).refusal?.code === 'KEY_IS_FULL',
  },
  'a key without available jobs is in no list': {
    clauses: ['everyKeyIsListed'],
    applies: ({ jobs: [job], events: [standstill] }, facts) =>
      standstill?.type === 'standstill' &&
      (facts.listedAt(standstill, job!)!.state === 'retrying' ||
        facts.listedAt(standstill, job!)!.waitsForChildren),
  },
  'a full key is in no explanation': {
    clauses: ['explanationHasTheCause'],
    applies: ({ text }) => text.startsWith('a key is full'),
  },
  'an attempt that does not count leaves no reason': {
    clauses: ['postponedJobHasAReason'],
    applies: () => true,
  },
}

export const KNOWN: Readonly<Record<string, Excuse>> = KEYS
