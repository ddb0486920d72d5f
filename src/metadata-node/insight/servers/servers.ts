import { counted } from 'dmq-wire/base/counted'
import { hostIdOf } from '../../../shared/base/hosts.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { Obstacle, ServersView, ServerView } from '../../../shared/protocol/rest/server-schemas.ts'
import { type AtStake, type Harm, recordsAtStake, type Tally } from './records-at-stake.ts'
import { replicaAdvice } from './replica-advice.ts'
import { type QuorumFacts, quorumObstacles, type Seat, seatsOf } from './seats.ts'

const NAMED_MAX = 5

export type ServerFacts = QuorumFacts & {
  readonly image: Image
  /** Brokers whose heartbeats are overdue. */
  readonly late: readonly number[]
}

/**
 * The one answer to "can the cluster do without this server now?", for its records and for the quorum. `dmq wait`, and with it
 * rollouts, `dmq explain`, the console and the metrics all take it from here. Health probes must not: one server that is down
 * would make all others unready.
 */
export function judgeServers(facts: ServerFacts): ServersView {
  const { image, late } = facts
  const seats = seatsOf(facts)
  const atStake = recordsAtStake(image, late)
  const machines = [...Map.groupBy(image.brokers(), hostIdOf)].map(([hostId, brokers]) => ({
    brokers,
    records: atStake.get(hostId)!,
    seat: seatBeside(brokers[0]!, seats),
  }))
  const alone = seats.filter(seat => !machines.some(machine => machine.seat === seat))

  const servers = [
    ...machines.map(machine => serverOf(facts, machine, seats, alone)),
    ...alone.map(seat => serverOf(facts, { brokers: [], records: null, seat }, seats, alone)),
  ]
  return { version: image.version, verdict: verdictOn(servers), servers, advice: replicaAdvice(image) }
}

type Machine = {
  readonly brokers: readonly Broker[]
  readonly records: AtStake | null
  readonly seat: Seat | undefined
}

/** Finds the metadata node on the machine of a broker by its name. A pair is only the node that the broker pulls from. */
function seatBeside({ host, pairedMetadataServiceId }: Broker, seats: readonly Seat[]): Seat | undefined {
  const named = seats.filter(seat => seat.host === host.toLowerCase())
  // The metadata node of a lone server is known as localhost.
  const here = named.length > 0 ? named : seats.filter(seat => seat.host === 'localhost')
  return named.length === 1 ? named[0] : here.find(({ id }) => id === pairedMetadataServiceId)
}

function serverOf(
  facts: ServerFacts,
  machine: Machine,
  seats: readonly Seat[],
  alone: readonly Seat[],
): ServerView {
  const { brokers, records, seat } = machine
  const obstacles = [
    ...(records === null ? [] : harmOf(facts.image, records.passing, false)),
    ...(records === null ? [] : harmOf(facts.image, records.lasting, true)),
    ...(seat === undefined
      ? unsureObstacles(seats, alone)
      : quorumObstacles(seats, seat, 'the metadata node of its machine')),
  ]
  return {
    name: brokers.length === 0 ? `metadata node ${seat!.id}` : `broker ${brokers[0]!.brokerId}`,
    brokerIds: brokers.map(({ brokerId }) => brokerId),
    metadataNodeId: seat?.id ?? null,
    ...stateOf(facts, machine),
    canStop: obstacles.length === 0,
    obstacles,
  }
}

/** A voter without a known machine may be on this one, under another name. That matters while the quorum has nobody to spare. */
function unsureObstacles(seats: readonly Seat[], alone: readonly Seat[]): Obstacle[] {
  return alone
    .flatMap(seat => quorumObstacles(seats, seat, `metadata node ${seat.id}, which may be on its machine`))
    .filter(({ isLasting }) => !isLasting)
    .slice(0, 1)
}

function harmOf(image: Image, { leaderless, underMinIsr }: Harm, isLasting: boolean): Obstacle[] {
  const told = (tally: Tally, what: string): Obstacle[] =>
    tally.count === 0
      ? []
      : [{ what: `${counted(tally.count, 'partition')} would ${what} (${namesOf(image, tally)})`, isLasting }]
  return [
    ...told(leaderless, 'have no leader'),
    ...told(underMinIsr, 'have too few replicas in sync for writes with acks=all'),
  ]
}

function namesOf(image: Image, { rows }: Tally): string {
  return rows
    .map(row => image.named(row))
    .map(({ topic, partition }) => `${topic.name}-${partition.id}`)
    .join(', ')
}

function stateOf(
  { image, late }: ServerFacts,
  { brokers, records, seat }: Machine,
): Pick<ServerView, 'state' | 'trouble'> {
  const away = brokers.find(broker => late.includes(broker.brokerId) || isMissed(image, broker))
  if (away !== undefined)
    return {
      state: 'DOWN',
      trouble: `broker ${away.brokerId} is ${late.includes(away.brokerId) ? 'UNREACHABLE' : away.status}`,
    }
  if (seat !== undefined && seat.state !== 'UP')
    return { state: seat.state === 'DOWN' ? 'DOWN' : 'BEHIND', trouble: seat.trouble }
  if (records === null || records.behind.count === 0) return { state: 'UP', trouble: null }
  const { behind } = records
  return {
    state: 'BEHIND',
    trouble: `it is not in sync in ${counted(behind.count, 'partition')} (${namesOf(image, behind)})`,
  }
}

/** A broker that was emptied and stopped is not missed. */
function isMissed(image: Image, { brokerId, drain }: Broker): boolean {
  return (
    !image.isActive(brokerId) && (drain?.mode !== 'DECOMMISSION' || image.countsOf(brokerId).replicas > 0)
  )
}

function verdictOn(servers: readonly ServerView[]): string {
  const needed = servers.filter(({ canStop }) => !canStop)
  if (needed.length === 0) return 'The cluster can do without any one server'
  if (servers.length === 1) return 'The cluster has one server, and cannot do without it'
  const names = needed.slice(0, NAMED_MAX).map(({ name }) => name)
  const more = needed.length > names.length ? ` and ${needed.length - names.length} more` : ''
  const { name, obstacles } = needed[0]!
  const why = obstacles.map(({ what }) => what).join('; ')
  return needed.length === 1
    ? `The cluster cannot do without the server of ${name}: ${why}`
    : `The cluster cannot do without the servers of ${names.join(', ')}${more}. Without ${name}, ${why}`
}
