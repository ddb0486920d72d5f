import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type JobEvent, violationsIn } from '../job-history.ts'

function event(kind: JobEvent['kind'], at: number, more: Partial<JobEvent> = {}): JobEvent {
  return { kind, at, job: 7, place: '0-0', attempt: 1, ...more }
}

function faultsOf(events: readonly JobEvent[], dead: number[] = []): string[] {
  const history = { sent: [{ job: 7 }], events, dead: new Set(dead) }
  return violationsIn(history).map(text => text.split(':')[0]!)
}

describe('the history of jobs', () => {
  const accepted = (isHeld: boolean) => [
    event('delivered', 1),
    event('accepting', 2),
    event('accepted', 5, { isHeld }),
  ]
  const again = ['job 7 came again after its acceptance was answered']

  test('a job must be accepted or dead', () => {
    assert.deepEqual(faultsOf([event('delivered', 1)]), ['job 7 is neither accepted nor has a dead letter'])
    assert.deepEqual(faultsOf([event('delivered', 1)], [7]), [])
    assert.deepEqual(faultsOf(accepted(true)), [])
  })

  test('a delivery is wrong if it was asked for after the acceptance, or follows one that had its lock', () => {
    assert.deepEqual(faultsOf([...accepted(false), event('delivered', 6)]), again)
    assert.deepEqual(faultsOf([...accepted(true), event('delivered', 3, { attempt: 2 })]), again)
    assert.deepEqual(faultsOf([...accepted(false), event('delivered', 3, { attempt: 2 })]), [])
  })

  test('no job may be in two places', () => {
    const twice = [...accepted(true), event('delivered', 6, { place: '0-1' })]
    assert.deepEqual(faultsOf(twice), ['job 7 was stored twice'])
  })
})
