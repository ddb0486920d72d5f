import { waitsForDisk } from '../../../shared/metadata/missing-disks.ts'
import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import { uncleanElectionAllowed } from '../../../shared/metadata/topic-config.ts'
import type { RecoveryVerdict } from '../../controller/brokers/recovery-verdict.ts'
import { elrOf } from '../../history/sentence.ts'
import { type Advice, advice, dmq } from './advice.ts'
import { whyAway } from './away.ts'
import { type Case, isEligible } from './case.ts'
import { type Finding, finding } from './finding.ts'
import { diskRemedy } from './missing-disk.ts'
import { originOf } from './past.ts'
import { whyLeft } from './replica.ts'
import { whyItWaits } from './restore-findings.ts'

/** Explains why a partition has no leader: which replicas could lead, and what keeps each from it. */
export function whyNobodyLeads(one: Case, recovery?: RecoveryVerdict): Finding {
  const { image, partition, past, name, topic } = one
  if (awaitsReplicas(image, partition))
    return whyItWaits(one, recovery ?? { kind: 'waits', silent: partition.replicas, blank: [] })

  const { lastKnownLeader, replicas, modifiedAt } = partition
  const cause = past.leaderSince(lastKnownLeader)
  const origin = cause === null ? { since: modifiedAt } : originOf(cause)

  const replicaCauses = replicas.map(id => whyItCannotLead(one, id))
  const unclean = uncleanElectionAllowed(topic.config)
    ? []
    : [
        finding(
          'UNCLEAN_ELECTION_OFF',
          'unclean.leader.election.enable is false: only a replica that holds every committed record may lead',
        ),
      ]

  return finding('NO_LEADER', `${name} has no leader`, {
    ...origin,
    remedy: remedyOf(one),
    because: [...replicaCauses, ...unclean],
  })
}

function whyItCannotLead(one: Case, brokerId: number): Finding {
  const { image, history, partition } = one
  const away = whyAway(image, history, brokerId)
  const left = whyLeft(one, brokerId)
  // One history entry may be the cause of both. It is named once.
  const because = [away, left?.version === away?.version ? null : left].filter(each => each != null)

  const broker = image.broker(brokerId)
  if (broker !== undefined && waitsForDisk(broker, partition))
    return finding(
      'DISK_MISSING',
      `broker ${brokerId} had every committed record, and has started without that disk`,
      {
        since: broker.diskMissingSince ?? partition.modifiedAt,
        because: away === null ? [] : [away],
      },
    )

  if (isEligible(partition, brokerId))
    return finding('ELIGIBLE', `broker ${brokerId} holds every committed record (ELR), and is away`, {
      because,
    })

  const last = partition.lastKnownLeader === brokerId && elrOf(partition).length === 0
  const what = last
    ? `broker ${brokerId} led last, and nobody else may lead now; it is away`
    : `broker ${brokerId} may lack committed records: it is neither in the ISR nor in the ELR`
  return finding(last ? 'ELIGIBLE' : 'NOT_ELIGIBLE', what, { because })
}

function remedyOf({ image, topic, partition, name }: Case): Advice {
  const elr = elrOf(partition)
  const { lastKnownLeader, replicas } = partition
  const wanted = elr.length > 0 ? elr : lastKnownLeader === null ? [] : [lastKnownLeader]
  const isHere = (id: number): boolean => image.broker(id) !== undefined
  const lossy = advice`${dmq('leader elect', [name], { '--unclean': true })} gives up what only others hold`

  if (!replicas.some(isHere))
    return advice`every broker that held ${name} was removed: delete ${topic.name} (${dmq('topic delete', [topic.name])}) and create it again`

  const startable = wanted.filter(isHere)
  const withoutDisk = replicas.filter(id => isHere(id) && waitsForDisk(image.broker(id)!, partition))
  if (startable.length === 0 && withoutDisk.length > 0) return diskRemedy(withoutDisk, name)
  if (wanted.length === 0 && replicas.every(id => image.isActive(id)))
    return advice`no replica is known to hold every committed record: ${lossy}`
  if (wanted.length === 0 || startable.length === 0)
    return advice`start any broker that holds a replica of ${name} (${replicas.filter(isHere).join(', ')}); ${lossy}`
  return advice`start broker ${startable.join(' or ')}, and it leads again; if its data are lost: ${lossy}`
}
