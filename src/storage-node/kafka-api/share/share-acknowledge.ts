import { onGroup } from 'dmq-wire/security/acl'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  acknowledgedPartition,
  CLOSES_SESSION,
  OPENS_SESSION,
  shareAcknowledge,
} from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { DONE, refusal } from '../admin/controller-change.ts'
import { handler } from '../handler.ts'
import { applyAcknowledgements, outcomeOf } from './acknowledging.ts'
import { PartitionAnswers } from './session-request.ts'
import { idsFault } from './share-faults.ts'

/** ShareAcknowledge, versions 1 and 2. READ on each topic is asked for with its partitions. */
export const handleShareAcknowledge = handler(
  shareAcknowledge,
  { needs: ({ groupId }) => (groupId ? [onGroup('READ', groupId)] : []) },
  async ({ delivery, shareSessions, broker }, asked, call) => {
    const { groupId, memberId, shareSessionEpoch: epoch } = asked
    const refused = (error: ApiError) => shareAcknowledge.refuse(asked, error, call.version)
    const fault = idsFault(groupId, memberId)
    if (fault !== null) return refused(fault)
    if (epoch === OPENS_SESSION)
      return refused(refusal('INVALID_SHARE_SESSION_EPOCH', 'only ShareFetch opens a session'))
    const session = shareSessions.resume(groupId!, memberId!, epoch)
    if ('errorCode' in session) return refused(session)

    const request = { delivery, session, call }
    const applied = await applyAcknowledgements(request, asked)
    const closing = epoch === CLOSES_SESSION ? shareSessions.close(session) : null
    const answers = new PartitionAnswers(acknowledgedPartition)
    await Promise.all([closing, ...applied.map(async one => answers.set(one.place, await outcomeOf(one)))])
    return {
      throttleTimeMs: 0,
      ...DONE,
      acquisitionLockTimeoutMs: shareRulesOf(broker.clusterView.image.cluster, session.group).lockMs,
      ...answers.withHints(request),
    }
  },
)
