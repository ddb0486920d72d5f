import { counted } from 'dmq-wire/base/counted'
import { addressOf } from 'dmq-wire/base/node-address'
import type { Obstacle } from '../../../shared/protocol/rest/server-schemas.ts'
import type { Status } from '../../raft/status.ts'
import { votersOutside } from '../voters-outside.ts'

/** A voter that lacks more entries cannot stand in for another one at once. */
const LAG_MAX = 1_000

export type QuorumFacts = {
  /** Of the controller. */
  readonly status: Pick<Status, 'voters' | 'last' | 'newcomers'>
  /** The metadata nodes of `--voters` or `services.json`, without those that an operator has removed. */
  readonly wanted: readonly number[]
  readonly urlOf: (nodeId: number) => string | undefined
  /** A voter that has not answered for this long is away. */
  readonly silentMs: number
}

/** A metadata node that votes, or should. */
export type Seat = {
  readonly id: number
  readonly host: string | null
  readonly state: 'UP' | 'BEHIND' | 'DOWN' | 'OUTSIDE'
  /** Null: it is up. */
  readonly trouble: string | null
}

export function seatsOf({ status, wanted, urlOf, silentMs }: QuorumFacts): Seat[] {
  const voters = new Map(status.voters.map(voter => [voter.id, voter]))
  const outside = votersOutside([...voters.keys()], wanted).ids
  return [...voters.keys(), ...outside].map(id => {
    const seat = (state: Seat['state'], trouble: string | null): Seat => ({
      id,
      host: addressOf(urlOf(id) ?? '')?.host ?? null,
      state,
      trouble: trouble && (status.newcomers.find(one => one.id === id)?.waitsFor ?? trouble),
    })
    const voter = voters.get(id)
    if (voter === undefined) return seat('OUTSIDE', `metadata node ${id} is not a voter`)
    if (!voter.known || voter.contactAgeMs! > silentMs)
      return seat('DOWN', `metadata node ${id} does not answer`)
    const lag = status.last.index - voter.match!
    return lag > LAG_MAX ? seat('BEHIND', `metadata node ${id} lacks ${lag} entries`) : seat('UP', null)
  })
}

/** Returns why the quorum cannot do without this node. `what` names it. */
export function quorumObstacles(seats: readonly Seat[], { state }: Seat, what: string): Obstacle[] {
  const voters = seats.filter(seat => seat.state !== 'OUTSIDE').length
  const up = seats.filter(seat => seat.state === 'UP').length
  if (state !== 'UP' || 2 * (up - 1) > voters) return []
  const absent = seats
    .filter(seat => seat.state !== 'UP')
    .map(seat => `, and metadata node ${seat.id} is ${ABSENCES[seat.state]}`)
  return [
    {
      what: `the quorum cannot do without ${what}: it has ${counted(voters, 'voter')}${absent.join('')}`,
      isLasting: seats.length < 3,
    },
  ]
}

const ABSENCES: Readonly<Record<string, string>> = { DOWN: 'away', BEHIND: 'behind', OUTSIDE: 'not a voter' }
