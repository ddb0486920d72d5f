import { Id, open, Text, Time, Version } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'
import type { Broker } from '../../metadata/broker.ts'
import type { ImageView } from './metadata-json.ts'
import type { TopicView } from './schemas.ts'

/** One row as it is now; null: it is gone. */
export type RowChange =
  | { readonly type: 'TOPIC'; readonly topicName: string; readonly topic: TopicView | null }
  | { readonly type: 'BROKER'; readonly brokerId: number; readonly broker: Broker | null }

/** Push of the controller to a storage node (`POST /api/v1/storage/metadata`). */
export const StorageUpdateBody = Type.Object(
  {
    updateType: Type.Union([
      Type.Literal('FULL_SNAPSHOT'),
      Type.Literal('DELTA'),
      Type.Literal('CONTROLLER_CHANGED'),
    ]),
    clusterId: Text(64),
    recoveryEpoch: Version,
    fromVersion: Version,
    version: Version,
    stateHash: Type.Optional(Type.String()),
    timestamp: Time,
    controllerTerm: Version,
    controllerId: Id,
    controllerUrl: Text(300),
    commands: Type.Optional(
      Type.Array(Type.Object({ version: Version, commandType: Text(100), commandData: Type.String() }, open)),
    ),
    changes: Type.Optional(Type.Array(Type.Unsafe<RowChange>(Type.Unknown()))),
    snapshot: Type.Optional(Type.Unsafe<ImageView>(Type.Unknown())),
    repair: Type.Optional(Type.Object({ version: Version, stateHash: Type.String() }, open)),
  },
  open,
)
export type StorageUpdate = Static<typeof StorageUpdateBody>

export const StorageUpdateAnswer = Type.Object({
  success: Type.Boolean(),
  version: Version,
  stateHash: Type.String(),
  gap: Type.Boolean(),
})
export type StorageUpdateAnswer = Static<typeof StorageUpdateAnswer>

/** `snapshot`: it does not fit into one answer, and that path has the whole image. */
type SyncHead = Pick<StorageUpdate, 'recoveryEpoch' | 'version' | 'stateHash'> & {
  readonly clusterId: string | null
  readonly snapshot?: string
}

/** The whole metadata, or what changed after `fromVersion`. `more`: it ends before the newest version. */
export type SyncAnswer =
  | SyncHead
  | (SyncHead & Pick<StorageUpdate, 'fromVersion' | 'commands' | 'changes'> & { readonly more?: boolean })
