import { counted } from 'dmq-wire/base/counted'
import { httpUrl } from 'dmq-wire/base/node-address'
import type { Service } from '../../../shared/io/services.ts'
import type { QuorumOverview } from '../../../shared/protocol/rest/overview-schemas.ts'
import { votersOutside } from '../voters-outside.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'

type Newcomers = NonNullable<QuorumOverview['newcomers']>

/** Tells of a quorum that is smaller than its operator believes. */
export function missingVoters(
  voterIds: readonly number[],
  configured: readonly Service[],
  newcomers: Newcomers,
): Finding[] {
  const count = voterIds.length
  const spare = Math.floor((count - 1) / 2)
  const margin =
    spare > 0 ? `${spare} may fail` : `if ${count === 1 ? 'it' : 'one'} fails, nothing can be changed`
  if (configured.length === 1 && count > 2) {
    const what = `metadata node ${configured[0]!.id} knows only of itself: without its disk it could found a second cluster`
    const remedy = `restart it with all ${count} voters in --voters or services.json`
    return [finding('VOTERS_OUTDATED', what, { remedy })]
  }
  const outside = votersOutside(
    voterIds,
    configured.map(({ id }) => id),
  ).ids
  if (outside.length === 0) {
    const remedy = advice`start a third metadata node, and run ${dmq('quorum add')}`
    return count === 2 ? [finding('VOTER_MISSING', `the quorum has 2 voters: ${margin}`, { remedy })] : []
  }

  const missing = configured.filter(({ id }) => outside.includes(id))
  const { id, host, port } = missing[0]!
  const what = `the quorum has only ${counted(count, 'voter')} of ${configured.length}: ${margin}. Metadata nodes outside it: ${missing.map(one => one.id).join(', ')}`
  const remedy = advice`start metadata node ${id}, and run ${dmq('quorum add', [id], { '--url': httpUrl(host, port) })}. If it is to stay out, take it out of --voters or services.json`
  return [
    finding(
      'VOTER_MISSING',
      what,
      joins(
        newcomers,
        missing.map(one => one.id),
      ) ?? { remedy },
    ),
  ]
}

/** Returns what these nodes wait for, as the causes of a finding. Null: none of them asks to join. */
export function joins(newcomers: Newcomers, ids: readonly number[]): Pick<Finding, 'because'> | null {
  const because = newcomers
    .filter(({ id }) => ids.includes(id))
    .map(({ waitsFor }) => finding('VOTER_JOINS', waitsFor))
  return because.length === 0 ? null : { because }
}
