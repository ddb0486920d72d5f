import { counted } from 'dmq-wire/base/counted'
import type { BrokerView } from 'dmq-wire/rest/broker-schemas'
import { drainStateText } from 'dmq-wire/rest/texts/drain-text'
import { durationText } from '../../../shared/base/duration.ts'
import type { Service } from '../../../shared/io/services.ts'
import { levelOf, QUEUES_SUBSCRIBE, SERVED_FROM, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { isOldQueue } from '../../../shared/metadata/old-queues.ts'
import { DIRECT } from '../../../shared/metadata/share-config.ts'
import type { Trouble } from '../../../shared/metadata/table/partition-scan.ts'
import type { QuorumOverview, State } from '../../../shared/protocol/rest/overview-schemas.ts'
import { SILENT_MS } from '../../../shared/protocol/rest/pulse.ts'
import { storageHealthIn } from '../../../shared/protocol/rest/storage-health.ts'
import type { History } from '../../history/history.ts'
import type { Round } from '../figures/round.ts'
import { drainReport, NOTHING_HEARD } from '../servers/drain-state.ts'
import { advice, dmq } from './advice.ts'
import { awayFinding } from './away.ts'
import { drainFinding } from './drain-finding.ts'
import { commitFinding } from './explain-group.ts'
import { explainPartition } from './explain-partition.ts'
import { queueFindings, type Ranked } from './explain-queues.ts'
import { type Finding, type FindingCode, finding } from './finding.ts'
import { foreignNodeFindings } from './foreign-node-findings.ts'
import { sharedHosts } from './host-findings.ts'
import { listenerFindings } from './listener-findings.ts'
import { whyDiskMissing } from './missing-disk.ts'
import { joins, missingVoters } from './missing-voters.ts'
import { type RecoveryVerdicts, recordsMissing } from './restore-findings.ts'
import { retentionFindingsOfAll } from './retention-findings.ts'
import { storageFindings } from './storage-findings.ts'
import { keptObjects } from './tier-findings.ts'
import { troublesOf } from './troubles.ts'

/** A group that has stopped before this time has been given up, and is no finding. */
const MISSED_MS = 3_600_000
const LAG_MS = 60_000

const FINDINGS_MAX = 50
const CAUSES_MAX = 3
const ORDER: readonly State[] = ['BROKEN', 'AT_RISK', 'MOVING', 'SERVED']

/** Findings of a broker that keep consumers from some of its records. */
const NOT_SERVED: readonly FindingCode[] = [
  'RECORDS_DAMAGED',
  'TIER_WAITS',
  'TIER_UNREADABLE',
  'TRANSACTION_LOST',
]

export type ClusterFacts = {
  readonly image: Image
  readonly history: History
  readonly now: number
  readonly quorum: QuorumOverview
  /** The metadata nodes of `--voters` or `services.json` at this node. */
  readonly configured: readonly Service[]
  /** Since when there is no controller. */
  readonly lostAt: number | null
  /** What this node waits for before it is in a quorum. Null: it is in one. */
  readonly waitsFor?: string | null
  /** As the controller sees them, if it has answered. */
  readonly brokers: readonly BrokerView[]
  readonly round: Round
  /** Of the first partitions that wait after a recovery or a restore. */
  readonly recoveries?: RecoveryVerdicts
}

type Judged = { readonly state: State; readonly verdict: string; readonly since: number | null }
/** `cluster`: without the dead jobs, which are the trouble of their applications. */
export type Verdict = Judged & { readonly cluster: Judged; readonly findings: readonly Ranked[] }

/** Says in one sentence whether everything is served, and ranks all that is not as it should be. */
export function explainCluster(facts: ClusterFacts): Verdict {
  const findings = [
    ...levelFindings(facts),
    ...partitionsWith('leaderless', facts),
    ...missingRecords(facts),
    ...partitionsWith('underMinIsr', facts),
    ...refusedForeignNodes(facts),
    ...quorumFindings(facts),
    ...brokerFindings(facts),
    ...partitionsWith('underReplicated', facts),
    ...sharedHosts(facts.image).map(found => ranked('AT_RISK', 'broker', null, found)),
    ...tierFindings(facts),
    ...retentionFindingsOfAll(facts.round.groups).map(({ name, found }) =>
      ranked('AT_RISK', 'group', name, found),
    ),
    ...groupFindings(facts),
    ...queueFindings(facts.round.queues, facts.image),
    ...moveFindings(facts),
  ].sort((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state))
  const cluster = judged(
    findings.filter(({ code }) => code !== 'JOBS_DEAD'),
    facts,
  )
  return { ...judged(findings, facts), cluster, findings: findings.slice(0, FINDINGS_MAX) }
}

function judged(findings: readonly Ranked[], facts: ClusterFacts): Judged {
  const [worst] = findings
  if (worst === undefined) return { state: 'SERVED', verdict: 'Everything is served', since: null }
  // Nobody knows whether a leader that has fallen silent still serves its partitions.
  const silentLeader = findings.find(
    ({ code, about }) => code === 'BROKER_LATE' && facts.image.countsOf(Number(about.name)).leaders > 0,
  )
  const { state, what, since = null } = worst.state === 'BROKEN' ? worst : (silentLeader ?? worst)
  const late = findings.filter(({ code }) => code === 'LAGS').length
  const fact =
    worst.code === 'LAGS' && silentLeader === undefined && late > 1
      ? `${late} groups lag`
      : what.split(': ')[0]!
  const verdict =
    state === 'BROKEN' || silentLeader !== undefined
      ? `${fact[0]!.toUpperCase()}${fact.slice(1)}`
      : `Everything is served, ${state === 'MOVING' ? 'while' : 'but'} ${fact}`
  return { state, verdict, since }
}

function ranked(
  state: State,
  kind: Ranked['about']['kind'],
  name: string | number | null,
  found: Finding,
): Ranked {
  return { ...found, state, about: name === null ? { kind } : { kind, name: String(name) } }
}

function levelFindings({ image }: ClusterFacts): Ranked[] {
  const hasStorageNodes = image.brokers().some(({ incarnationId }) => incarnationId !== null)
  const { cluster } = image
  if (!hasStorageNodes || supports(cluster, QUEUES_SUBSCRIBE)) return []
  const isServed = supports(cluster, SERVED_FROM)
  const hasQueues = cluster.ownConfigs?.some(({ config }) => config[DIRECT] === 'true' || isOldQueue(config))
  if (isServed && !hasQueues) return []
  const what = isServed
    ? `no queue takes or hands out jobs: metadata.version is ${levelOf(cluster)}, and queues need ${QUEUES_SUBSCRIBE}`
    : `nothing is served: metadata.version is ${levelOf(cluster)}, and storage nodes serve from ${SERVED_FROM} on`
  const remedy = advice`start all nodes with this release, then run ${dmq('features upgrade')}`
  return [ranked('BROKEN', 'broker', null, finding('LEVEL_TOO_LOW', what, { remedy }))]
}

const TOLD = {
  leaderless: ['BROKEN', 'NO_LEADER', 'cannot be read or written', 'cannot be read or written'],
  underMinIsr: ['BROKEN', 'UNDER_MIN_ISR', 'refuses writes with acks=all', 'refuse writes with acks=all'],
  underReplicated: ['AT_RISK', 'NOT_IN_SYNC', 'lacks a replica', 'lack a replica'],
} as const

/** Counts the partitions with a trouble, and explains one of them. */
function partitionsWith(trouble: Trouble, { image, history, recoveries }: ClusterFacts): Ranked[] {
  const { all, examples } = troublesOf(image)
  const count = all[trouble]
  if (count === 0) return []
  const [state, code, one, many] = TOLD[trouble]
  const places = examples[trouble].map(row => image.named(row))
  const names = places.map(({ topic, partition }) => `${topic.name}-${partition.id}`).join(', ')
  const more = count > places.length ? ` and ${count - places.length} more` : ''
  const what = `${counted(count, 'partition')} ${count === 1 ? one : many}: ${names}${more}`
  const recovery = recoveries?.get(`${places[0]!.topic.name}-${places[0]!.partition.id}`)
  const because = explainPartition(image, history, places[0]!, { recovery }).slice(0, 1)
  const { since, version, remedy, commands } = firstIn(because)
  const told = {
    ...(since && { since }),
    ...(version && { version }),
    ...(remedy && { remedy }),
    ...(commands && { commands }),
  }
  return [ranked(state, 'topic', places[0]!.topic.name, finding(code, what, { ...told, because }))]
}

/** The first partition without a leader is explained with their count. */
function missingRecords({ image, recoveries = new Map() }: ClusterFacts): Ranked[] {
  const [first] = troublesOf(image).examples.leaderless.map(row => image.named(row))
  const explained = first && `${first.topic.name}-${first.partition.id}`
  return [...recoveries].flatMap(([name, verdict]) => {
    if (verdict.kind !== 'missing' || name === explained) return []
    const topic = name.slice(0, name.lastIndexOf('-'))
    return ranked('BROKEN', 'topic', topic, recordsMissing(image, name, verdict))
  })
}

/** Returns the first time and remedy in a chain of causes. */
function firstIn(findings: readonly Finding[]): Partial<Finding> {
  return Object.assign(
    {},
    ...findings
      .toReversed()
      .flatMap(one => [firstIn(one.because), one, one.remedy && { commands: one.commands }]),
  )
}

function refusedForeignNodes({ image, quorum, brokers }: ClusterFacts): Ranked[] {
  const all = [
    ...(quorum.refusals ?? []).map(({ nodeId, strangers }) => ({
      refusedBy: `metadata node ${nodeId}`,
      strangers,
    })),
    ...brokers.map(({ brokerId, health }) => ({
      refusedBy: `broker ${brokerId}`,
      strangers: storageHealthIn(health ?? undefined)?.strangers ?? [],
    })),
  ].flatMap(({ refusedBy, strangers }) => strangers.map(stranger => ({ refusedBy, stranger })))
  // An empty cluster beside records was most likely founded by mistake, and its clients miss their topics.
  const isInItsPlace = ({ code }: Finding): boolean =>
    code === 'OTHER_CLUSTER' && image.topicNames.every(name => INTERNAL_TOPICS.has(name))
  return foreignNodeFindings(all).map(found =>
    ranked(isInItsPlace(found) ? 'BROKEN' : 'AT_RISK', 'quorum', null, found),
  )
}

function quorumFindings({ quorum, configured, lostAt, now, waitsFor }: ClusterFacts): Ranked[] {
  const { controllerId, members, diverged, nodeId, term, newcomers = [] } = quorum
  const voters = members.filter(({ isVoter }) => isVoter)
  const needed = Math.floor(voters.length / 2) + 1
  const about = (state: State, found: Finding): Ranked => ranked(state, 'quorum', null, found)
  if (voters.length === 0 && waitsFor != null)
    return [
      about('BROKEN', finding('NO_CLUSTER', `metadata node ${nodeId} belongs to no cluster: ${waitsFor}`)),
    ]
  if (controllerId === null) {
    const what = `nothing can be changed, because there is no controller: partitions keep their leaders, and a leader that fails is not replaced`
    const why = `metadata node ${nodeId} is in term ${term}, and ${needed} of the ${voters.length} voters have not elected one`
    const remedy = advice`start the other metadata nodes, or fix the network to them. If most are lost permanently: ${dmq('recover')}`
    const more = {
      ...(lostAt === null ? {} : { since: lostAt }),
      remedy,
      because: [finding('NO_CONTROLLER', why)],
    }
    return [about('BROKEN', finding('NO_CONTROLLER', what, more))]
  }
  const away = voters.filter(({ lastContactMs }) => (lastContactMs ?? 0) > SILENT_MS)
  const spare = voters.length - away.length - needed
  const margin = spare > 0 ? `${spare} more may fail` : 'if one more fails, nothing can be changed'
  return [
    ...away.map(({ id, lastContactMs }) =>
      finding('VOTER_AWAY', `metadata node ${id} does not answer: ${margin}`, {
        since: now - lastContactMs!,
        ...(joins(newcomers, [id]) ?? {
          remedy: advice`start metadata node ${id}. If it is lost permanently: ${dmq('quorum replace')}`,
        }),
      }),
    ),
    ...missingVoters(
      voters.map(({ id }) => id),
      configured,
      newcomers,
    ),
    ...diverged.map(node =>
      finding(
        'DIVERGED',
        `${node} is out of step: its metadata has another state hash than the controller's`,
        {
          remedy:
            'a storage node fetches all metadata by itself. Stop a metadata node, keep a copy of its folder, and add it again',
        },
      ),
    ),
  ].map(found => about('AT_RISK', found))
}

function brokerFindings({ image, history, brokers, round, quorum }: ClusterFacts): Ranked[] {
  if (brokers.length === 0) {
    const remedy = advice`start one: ${dmq('storage')}, or ${dmq('server')}`
    return [
      ranked('BROKEN', 'broker', null, finding('NO_BROKER', 'no storage node has registered', { remedy })),
    ]
  }
  const active = image.brokers().filter(({ brokerId }) => image.isActive(brokerId))
  return brokers.flatMap(({ brokerId, status, statusReason, statusSince: since, replicas, health }) => {
    const broker = image.broker(brokerId)
    if (broker === undefined) return []
    const about = (found: Finding, state: State = 'AT_RISK'): Ranked =>
      ranked(state, 'broker', brokerId, found)
    // A broker that was emptied and stopped is not missed.
    if (!image.isActive(brokerId))
      return broker.drain?.mode === 'DECOMMISSION' && replicas === 0
        ? []
        : [about(awayFinding(image, history, broker))]
    const remedy = `look at the process of broker ${brokerId}, its machine and the network`
    // Without a controller nobody hears heartbeats, and a broker that ends stays ONLINE.
    const isSilent = quorum.controllerId === null && round.silent.includes(brokerId)
    return [
      ...(status === 'UNREACHABLE'
        ? [
            about(
              finding('BROKER_LATE', `broker ${brokerId} is UNREACHABLE: ${statusReason}`, { since, remedy }),
            ),
          ]
        : []),
      ...(isSilent ? [about(finding('BROKER_LATE', `broker ${brokerId} does not answer`, { remedy }))] : []),
      ...[whyDiskMissing(image, broker)].flatMap(found => (found === null ? [] : [about(found)])),
      ...storageFindings(broker, storageHealthIn(health ?? undefined)).map(found =>
        about(found, NOT_SERVED.includes(found.code) ? 'BROKEN' : 'AT_RISK'),
      ),
      ...listenerFindings(broker, active).map(found => about(found)),
    ]
  })
}

function tierFindings({ image, brokers }: ClusterFacts): Ranked[] {
  const reports = brokers.flatMap(({ health }) => storageHealthIn(health ?? undefined) ?? [])
  return keptObjects(image, reports).map(found => ranked('AT_RISK', 'topic', null, found))
}

function groupFindings({ round, now }: ClusterFacts): Ranked[] {
  return round.groups
    .filter(
      ({ lagMs, members, committedAt }) =>
        (lagMs ?? 0) > LAG_MS && (members > 0 || now - (committedAt ?? 0) < MISSED_MS),
    )
    .sort((a, b) => b.lagMs! - a.lagMs!)
    .map(({ name, lag, lagMs, members, committedAt }) => {
      const what = `a group lags by ${durationText(lagMs!)}: ${name || '""'} has ${counted(lag!, 'record')} to read`
      const last = committedAt === null ? {} : { since: committedAt }
      const why =
        members === 0
          ? finding('NOBODY_READS', 'it has no members, and has committed nothing', last)
          : commitFinding(`it has ${counted(members, 'member')}`, committedAt, now)
      const remedy = advice`${members === 0 ? 'start' : 'look at'} its consumers. More: ${dmq('explain group', [name])}`
      return ranked(
        'AT_RISK',
        'group',
        name,
        finding('LAGS', what, { since: now - lagMs!, remedy, because: [why] }),
      )
    })
}

function moveFindings({ image, brokers }: ClusterFacts): Ranked[] {
  const { begun, waiting } = image.moves
  const count = begun.size + waiting.size
  const late = brokers.flatMap(({ brokerId, status }) => (status === 'UNREACHABLE' ? [brokerId] : []))
  const moves = `${counted(count, 'partition')} ${count === 1 ? 'moves' : 'move'} to other brokers`
  return [
    ...(count === 0 ? [] : [ranked('MOVING', 'broker', null, finding('MOVING', moves))]),
    ...brokers.flatMap(({ brokerId, drain, status, leaders, replicas }) => {
      const broker = image.broker(brokerId)
      if (drain === null || status === 'OFFLINE' || broker?.drain == null) return []
      if (drain.state === 'STUCK' || drain.state === 'NEEDED') {
        const report = drainReport(image, broker, { ...NOTHING_HEARD, late })
        const found = drainFinding(
          report.done || drain.state !== 'STUCK' ? report : { ...report, state: 'STUCK' },
        )
        return [
          ranked('AT_RISK', 'broker', brokerId, { ...found, because: found.because.slice(0, CAUSES_MAX) }),
        ]
      }
      const left = drain.mode === 'DRAIN' ? counted(leaders, 'leadership') : counted(replicas, 'replica')
      const what = `broker ${brokerId} is ${drainStateText(drain.mode, drain.state)}${drain.state === 'DONE' ? '' : `: ${left} to go`}`
      const remedy = advice`when it is to take part again: ${dmq('broker undrain', [brokerId])}`
      return [
        ranked('MOVING', 'broker', brokerId, finding('BROKER_DRAINS', what, { since: drain.since, remedy })),
      ]
    }),
  ]
}
