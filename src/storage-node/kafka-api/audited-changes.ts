// The changes that a storage node carries out itself. Those of topics, configs, users and ACLs go to the controller, which audits them.
import type { AnyApi, RequestOf, ResponseOf } from '../../shared/protocol/kafka/apis/api.ts'
import { deleteGroups } from '../../shared/protocol/kafka/apis/delete-groups.ts'
import { deleteRecords } from '../../shared/protocol/kafka/apis/delete-records.ts'
import { offsetCommit } from '../../shared/protocol/kafka/apis/offset-commit.ts'
import { offsetDelete } from '../../shared/protocol/kafka/apis/offset-delete.ts'
import {
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
} from '../../shared/protocol/kafka/apis/share-groups.ts'
import { writeTxnMarkers } from '../../shared/protocol/kafka/apis/write-txn-markers.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { Access } from '../../shared/security/access.ts'
import type { Audit } from '../../shared/security/audit.ts'
import { detailOf, resourceOf } from '../../shared/security/audit-event.ts'

/** `outcomes`: those of its parts. */
type Change = {
  readonly resourceType: 'TOPIC' | 'GROUP'
  readonly resourceName: string
  readonly outcomes: readonly { readonly errorCode: number }[]
  readonly detail?: unknown
}

function changesOf<A extends AnyApi>(
  api: A,
  find: (request: RequestOf<A>, response: ResponseOf<A>) => Change[],
) {
  return [api.key, find as (request: unknown, response: unknown) => Change[]] as const
}

const CHANGES = new Map([
  changesOf(deleteRecords, ({ topics }, response) => {
    const asked = new Map(topics.map(({ name, partitions }) => [name, partitions]))
    return response.topics.map(({ name, partitions }) => ({
      resourceType: 'TOPIC',
      resourceName: name,
      outcomes: partitions,
      detail: asked.get(name),
    }))
  }),
  changesOf(deleteGroups, (_, { results }) =>
    results.map(result => ({ resourceType: 'GROUP', resourceName: result.groupId, outcomes: [result] })),
  ),
  changesOf(offsetDelete, ({ groupId, topics }, response) => [
    {
      resourceType: 'GROUP',
      resourceName: groupId,
      outcomes: response.topics.flatMap(({ partitions }) => partitions),
      detail: topics,
    },
  ]),
  changesOf(alterShareGroupOffsets, ({ groupId, topics }, { responses }) => [
    {
      resourceType: 'GROUP',
      resourceName: groupId,
      outcomes: responses.flatMap(({ partitions }) => partitions),
      detail: topics,
    },
  ]),
  changesOf(deleteShareGroupOffsets, ({ groupId, topics }, { responses }) => [
    { resourceType: 'GROUP', resourceName: groupId, outcomes: responses, detail: topics },
  ]),
  // A commit from outside the group is how tools reset it. Consumers that assign themselves partitions send the same again and
  // again, so the offsets are left out, and their commits count as repeats.
  changesOf(offsetCommit, ({ groupId, generationId }, { topics }) =>
    generationId >= 0
      ? []
      : [
          {
            resourceType: 'GROUP',
            resourceName: groupId,
            outcomes: topics.flatMap(({ partitions }) => partitions),
          },
        ],
  ),
  changesOf(writeTxnMarkers, (_, { markers }) =>
    markers.flatMap(({ producerId, topics }) =>
      topics.map(({ name, partitions }) => ({
        resourceType: 'TOPIC',
        resourceName: name,
        outcomes: partitions,
        detail: { producerId },
      })),
    ),
  ),
])

export function mayChange({ key }: AnyApi): boolean {
  return CHANGES.has(key)
}

/** What was refused for a lack of rights has its own event, and what has failed in all its parts has changed nothing. */
export function auditChanges(
  audit: Audit,
  { caller }: Access,
  api: AnyApi,
  request: unknown,
  response: unknown,
): void {
  for (const { outcomes, detail, ...resource } of CHANGES.get(api.key)!(request, response)) {
    const isDone = ({ errorCode }: Change['outcomes'][number]): boolean => errorCode === KAFKA_ERRORS.NONE
    const isUnknown = outcomes.some(({ errorCode }) => errorCode === KAFKA_ERRORS.REQUEST_TIMED_OUT)
    if (!outcomes.some(isDone) && !isUnknown) continue
    const failed = outcomes.find(one => !isDone(one))
    audit.changed(caller, {
      action: api.name,
      ...resourceOf(resource),
      ...(failed && { error: errorNameOf(failed.errorCode) }),
      ...(detail !== undefined && { detail: detailOf(detail) }),
    })
  }
}
