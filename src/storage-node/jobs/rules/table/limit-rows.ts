// The limits of a key are the two numbers of its row, so a new leader has them without reading a record for each key.

import type { OwnLimits } from '../keys/lane.ts'
import type { Turn } from './turn.ts'
import { numberOf, turnOf } from './turn.ts'

const DIGIT = 1_024

export function packed({ weight, maxRunning = -1, maxJobs = -1, intervalUs = -1 }: OwnLimits): {
  sortKey: number
  turn: Turn
} {
  return { sortKey: weight + DIGIT * (maxRunning + 1 + DIGIT * (maxJobs + 1)), turn: turnOf(intervalUs + 1) }
}

export function unpacked(sortKey: number, turn: Turn): OwnLimits {
  const given = (number: number): number | undefined => (number < 1 ? undefined : Math.floor(number) - 1)
  return {
    weight: sortKey % DIGIT,
    maxRunning: given((sortKey / DIGIT) % DIGIT),
    maxJobs: given(sortKey / DIGIT ** 2),
    intervalUs: given(numberOf(turn)),
  }
}
