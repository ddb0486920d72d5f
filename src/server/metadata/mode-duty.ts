import type { Controller } from '../../metadata-node/controller/controller.ts'
import { ownWrite } from '../../metadata-node/controller/proposer.ts'
import type { MetadataState } from '../../metadata-node/node/metadata-state.ts'
import { CALLERS_ARE_KNOWN, supports } from '../../shared/metadata/features.ts'
import { settingsOf } from '../../shared/security/mode.ts'
import type { NodeSecurity } from '../security/node-security.ts'

/**
 * Returns a function with which a controller writes its security mode into the metadata, if that has an older one: in a new cluster that is to be
 * secure, and after a recovery from older metadata.
 */
export function modeDuty(
  controller: Controller,
  metadata: MetadataState,
  nodeSecurity: NodeSecurity,
  fatal: (error: unknown) => void,
): () => void {
  let isWriting = false
  return () => {
    const duties = controller.dutiesOrNull
    const isPossible = supports(metadata.image.cluster, CALLERS_ARE_KNOWN)
    if (duties === null || isWriting || !isPossible || !nodeSecurity.isAheadOfMetadata) return

    try {
      // At its start the node knew only its snapshot, and not what the log has added.
      nodeSecurity.refuseUnfitStart()
    } catch (error) {
      return fatal(error)
    }
    isWriting = true
    const { mode } = nodeSecurity.security
    const intent = { type: 'SetSecurityModeCommand', settings: settingsOf(mode), after: mode.since } as const
    // Not in the midst of applying a command. If it fails, the next change or the next controller tries again.
    Promise.resolve()
      .then(() => duties.proposer.propose(intent, ownWrite('security mode')))
      .catch(() => {})
      .finally(() => {
        isWriting = false
      })
  }
}
