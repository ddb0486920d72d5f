import { counted } from 'dmq-wire/base/counted'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import {
  CLONES_KEEP_THEIR_TIERS,
  RECOVERIES_OUTLAST_MOVES,
  supports,
} from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import { adoptionOf } from '../../../shared/metadata/tier.ts'
import type { StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
import {
  nameOf,
  partitionAt,
  type ReportedPartition,
  reportsOn,
} from '../../controller/brokers/log-reports.ts'
import { canTakeBack } from '../../controller/brokers/longest-logs.ts'
import { judgeRecovery, type RecoveryVerdict } from '../../controller/brokers/recovery-verdict.ts'
import type { History } from '../../history/history.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'
import { advice, dmq } from './advice.ts'
import { whyAway } from './away.ts'
import { type Details, type Finding, finding } from './finding.ts'

type ExplainedVerdict = RecoveryVerdict & Partial<Pick<ReportedPartition, 'faults'>>

/** By `topic-partition`. */
export type RecoveryVerdicts = ReadonlyMap<string, ExplainedVerdict>

/** Asks the brokers why those of these partitions wait that have had no leader since a recovery or a restore. */
export async function recoveryVerdicts(
  context: StorageAsker,
  places: readonly TopicPartition[],
  timeoutMs?: number,
): Promise<RecoveryVerdicts> {
  const { image } = context.metadata
  const waiting = places.filter(place => {
    const partition = partitionAt(image, place)
    return partition !== null && awaitsReplicas(image, partition)
  })
  const reported = waiting.length === 0 ? [] : await reportsOn(context, waiting, timeoutMs)
  return new Map(reported.map(one => [nameOf(one), { ...judgeRecovery(one), faults: one.faults }]))
}

type Waiting = { readonly image: Image; readonly history: History; readonly name: string }

/** Explains why a partition has had no leader since a recovery or a restore. */
export function whyItWaits({ image, history, name }: Waiting, verdict: ExplainedVerdict): Finding {
  const since = image.cluster.recoveredAt!
  const waits = (cause: string, more: Details = {}): Finding =>
    finding('NO_LEADER', `${name} has no leader since the metadata was recovered: ${cause}`, {
      since,
      ...more,
    })
  const giveUp = dmq('leader elect', [name], { '--unclean': true })

  switch (verdict.kind) {
    case 'waits': {
      const { silent, blank } = verdict
      const away = silent.filter(id => !image.isActive(id))
      const running = silent.filter(id => image.isActive(id))
      const steps = [
        ...(away.length === 0 ? [] : [`start broker ${away.join(' and ')}`]),
        ...(blank.length === 0
          ? []
          : [`stop broker ${blank.join(' and ')}, mount its volume, and start it again`]),
      ]
      return waits('one is chosen when all brokers that may have its log have told how far their logs go', {
        because: [
          ...away.flatMap(id => whyAway(image, history, id) ?? []),
          ...blank.map(id =>
            finding('DISK_MISSING', `broker ${id} has started with an empty data directory`),
          ),
          ...running.map(id => {
            const fault = verdict.faults?.get(id)
            return finding(
              'BROKER_LATE',
              `broker ${id} has not told of its logs yet${fault ? `: ${fault}` : ''}`,
            )
          }),
        ],
        ...(steps.length > 0 && {
          remedy: advice`${steps.join('; ')}; ${giveUp} gives up what only others hold${blank.length === 0 ? '' : ', and --all in place of the name does so for every partition'}`,
        }),
      })
    }
    case 'takeBack':
      return waits(
        `broker ${verdict.brokerId} keeps its longest log, from before a move, and is to lead it`,
        canTakeBack(image)
          ? {}
          : {
              remedy: advice`that needs metadata.version ${RECOVERIES_OUTLAST_MOVES}: ${dmq('features upgrade')}. ${giveUp} goes on without that log`,
            },
      )
    case 'search':
      return waits(
        `broker ${verdict.brokerId} looks in the bucket for the records before offset ${verdict.to}, which no disk has${verdict.fault === null ? '' : `. That fails: ${verdict.fault}`}`,
        verdict.fault === null
          ? {}
          : { remedy: advice`it is tried again by itself. ${giveUp} goes on without them` },
      )
    case 'missing':
      return recordsMissing(image, name, verdict)
    case 'elect':
      return waits(`broker ${verdict.brokerId} has its longest log, and is about to lead it`)
  }
}

type Missing = Extract<RecoveryVerdict, { kind: 'missing' }>

export function recordsMissing(image: Image, name: string, missing: Missing): Finding {
  const { cluster } = image
  const isRecovered = supports(cluster, CLONES_KEEP_THEIR_TIERS) && adoptionOf(cluster) === 'own'
  const { what, remedy } = isRecovered
    ? missingAfterRecovery(image, name, missing)
    : missingInSnapshots(name, missing)
  return finding('RECORDS_MISSING', what, {
    since: cluster.recoveredAt!,
    remedy: advice`${remedy}. To go on without these records: ${dmq('leader elect', [name], { '--unclean': true })}`,
  })
}

function missingInSnapshots(name: string, { from, to, deletedBy }: Missing) {
  const what =
    to === null
      ? `no snapshot has the records of ${name} from offset ${from} on, if it had any: the volumes of its replicas were copied before it moved there, and no former replica has its log`
      : `no snapshot has offsets ${from} to ${to - 1} of ${name}: broker ${deletedBy} had deleted its log before its volume was copied, after a move or with the topic, and the other volumes are older`
  const remedy =
    deletedBy === null
      ? 'start the former replica too, or restore later snapshots'
      : `restore again with an earlier snapshot of broker ${deletedBy}, or with later ones of the others`
  return { what, remedy }
}

/** `dmq recover` takes no disk back in time. So the records are on a broker that does not run, unless they were deleted. */
function missingAfterRecovery(image: Image, name: string, { from, to, deletedBy }: Missing) {
  const what =
    to === null
      ? `no running broker has the records of ${name} from offset ${from} on, if it had any: it was moved away, and the recovered metadata is older`
      : `no running broker has offsets ${from} to ${to - 1} of ${name}: broker ${deletedBy} has deleted its log, after a move or with the topic, and the recovered metadata is older`
  const away = image.brokers().flatMap(({ brokerId }) => (image.isActive(brokerId) ? [] : brokerId))
  const known = away.length === 0 ? '' : `broker ${away.join(' and ')}, and `
  return { what, remedy: `if it was moved, start ${known}any broker that has joined since` }
}

export function keptLogs(brokerId: number, { count, logs }: NonNullable<StorageHealth['keptLogs']>): Finding {
  const names = logs
    .map(({ partition, from, to }) => `${partition} (offsets ${from} to ${to - 1})`)
    .join(', ')
  const more = count > logs.length ? ` and ${count - logs.length} more` : ''
  return finding(
    'LOGS_KEPT',
    `broker ${brokerId} keeps ${counted(count, 'log')} that no partition serves: ${names}${more}`,
    {
      remedy: advice`they may have records that the cluster lacks. To read or delete them: ${dmq('broker kept-logs', [brokerId])}`,
    },
  )
}
