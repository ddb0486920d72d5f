import { counted } from '../../../shared/base/counted.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { RECOVERIES_OUTLAST_MOVES } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import type { StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
import { nameOf, partitionAt, reportsOn } from '../../controller/brokers/log-reports.ts'
import { canTakeBack } from '../../controller/brokers/longest-logs.ts'
import { judgeRecovery, type RecoveryVerdict } from '../../controller/brokers/recovery-verdict.ts'
import type { History } from '../../history/history.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'
import { whyAway } from './away.ts'
import { type Finding, finding } from './finding.ts'

/** By `topic-partition`. */
export type RecoveryVerdicts = ReadonlyMap<string, RecoveryVerdict>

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
  return new Map(reported.map(one => [nameOf(one), judgeRecovery(one)]))
}

type Waiting = { readonly image: Image; readonly history: History; readonly name: string }

/** Explains why a partition has had no leader since a recovery or a restore. */
export function whyItWaits({ image, history, name }: Waiting, verdict: RecoveryVerdict): Finding {
  const since = image.cluster.recoveredAt!
  const waits = (cause: string, more: Partial<Finding> = {}): Finding =>
    finding('NO_LEADER', `${name} has no leader since the metadata was recovered: ${cause}`, {
      since,
      ...more,
    })
  const giveUp = `dmq leader elect ${name} --unclean`

  switch (verdict.kind) {
    case 'waits': {
      const { silent, blank } = verdict
      const away = silent.filter(id => !image.isActive(id))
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
        ],
        ...(steps.length > 0 && { remedy: `${steps.join('; ')}; ${giveUp} gives up what only others hold` }),
      })
    }
    case 'takeBack':
      return waits(
        `broker ${verdict.brokerId} keeps its longest log, from before a move, and is to lead it`,
        canTakeBack(image)
          ? {}
          : {
              remedy: `that needs metadata.version ${RECOVERIES_OUTLAST_MOVES}: dmq features upgrade. ${giveUp} goes on without that log`,
            },
      )
    case 'search':
      return waits(
        `broker ${verdict.brokerId} looks in the bucket for the records before offset ${verdict.to}, which no disk has${verdict.fault === null ? '' : `. That fails: ${verdict.fault}`}`,
        verdict.fault === null
          ? {}
          : { remedy: `it is tried again by itself. ${giveUp} goes on without them` },
      )
    case 'missing':
      return recordsMissing(name, verdict, since)
    case 'elect':
      return waits(`broker ${verdict.brokerId} has its longest log, and is about to lead it`)
  }
}

export function recordsMissing(
  name: string,
  { from, to, deletedBy }: Extract<RecoveryVerdict, { kind: 'missing' }>,
  since: number,
): Finding {
  const what =
    to === null
      ? `no snapshot has the records of ${name} from offset ${from} on, if it had any: the volumes of its replicas were copied before it moved there, and no former replica has its log`
      : `no snapshot has offsets ${from} to ${to - 1} of ${name}: broker ${deletedBy} had deleted its log before its volume was copied, after a move or with the topic, and the other volumes are older`
  const other =
    deletedBy === null
      ? 'start the former replica too, or restore later snapshots'
      : `restore again with an earlier snapshot of broker ${deletedBy}, or with later ones of the others`
  return finding('RECORDS_MISSING', what, {
    since,
    remedy: `${other}. To go on without these records: dmq leader elect ${name} --unclean`,
  })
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
      remedy: `they may have records that the cluster lacks. To read or delete them: dmq broker kept-logs ${brokerId}`,
    },
  )
}
