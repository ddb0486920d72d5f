import type { FeatureLevels } from '../../shared/metadata/features.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import { ownWrite, type Proposer } from './proposer.ts'

type Parts = { readonly metadata: MetadataState; readonly proposer: Proposer }

/**
 * Raises a new cluster to these levels before anything else is written. If the first controller is lost before it has done so, the next one does. As soon
 * as anything has been written, only an operator raises levels, when every node supports them.
 */
export function raiseFoundingLevels(levels: FeatureLevels, { metadata, proposer }: Parts): void {
  if (metadata.image.version > 0) return
  const raised = proposer.propose({ type: 'UpdateFeaturesCommand', levels }, ownWrite('founding'))
  proposer.holdUntil(
    raised.then(
      () => {},
      () => {},
    ),
  )
}
