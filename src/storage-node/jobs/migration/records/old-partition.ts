// What the leader of a partition tells of the records that a share group has left there.

import type { ResponseIn } from '../../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../../shared/protocol/peers/messages.ts'

export type OldPartition = ResponseIn<typeof messages.listOldRecords>['partitions'][number]
export type Unfinished = OldPartition['records'][number]
