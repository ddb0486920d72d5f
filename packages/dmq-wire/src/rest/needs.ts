import type { Operation, Permission, ResourceType } from '../security/acl.ts'
import { onCluster, onGroup, onTopic, onTransaction } from '../security/acl.ts'
import { type Caller, isAnonymous, type NodeKind, userNameOf } from '../security/caller.ts'
import { nameIn } from './named-path.ts'

/** What a route may ask the authorizer to find out which permissions a request needs. */
export type Grants = {
  readonly caller: Caller
  isGranted(need: Permission): boolean
  sees(need: Permission): boolean
  permissionsOnAll(operation: Operation, resourceType: ResourceType): Permission[]
  topicOfQueue(queue: string): string
}

/** The parts of a request before they are checked against their schemas: rights come first. */
export type Unchecked = Readonly<Record<'params' | 'query' | 'body', Readonly<Record<string, unknown>>>>

type Restriction = (
  | { readonly nodes: readonly NodeKind[] }
  | { readonly rights: (request: Unchecked, access: Grants) => readonly Permission[] }
) & { readonly holdsIfOpen?: true }

/**
 * What a caller needs for a route.
 *
 * - `nothing`: not even TLS or a login.
 * - `tls`: that, if the mode requires it.
 * - `login`: whatever the mode requires of every caller.
 * - `nodes`: where the cluster is not open, only nodes of these kinds, and each for itself.
 * - `rights`: those that the function returns for the request.
 */
export type Needs = 'nothing' | 'tls' | 'login' | Restriction

export const METADATA_NODES: Restriction = { nodes: ['metadata'] }
export const STORAGE_NODES: Restriction = { nodes: ['storage'] }
export const ALL_NODES: Restriction = { nodes: ['metadata', 'storage'] }

/** Guards a route in an open cluster too: a caller proves the cluster key, or logs in and has the rights. */
export function evenIfOpen(needs: Restriction): Restriction {
  return { ...needs, holdsIfOpen: true }
}

export function rights(of: (request: Unchecked, access: Grants) => readonly Permission[]): Restriction {
  return { rights: of }
}

/** Returns a field of a request that is not checked yet. Anything but a text gives the empty name, which no schema lets pass for another. */
export function textIn(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

export function clusterPermission(operation: Permission['operation']): Restriction {
  return rights(() => [onCluster(operation)])
}

/** Returns the rights to see every topic and every config. */
export function wholeMetadataPermissions(access: Grants): Permission[] {
  return [
    onCluster('DESCRIBE'),
    onCluster('DESCRIBE_CONFIGS'),
    ...access.permissionsOnAll('DESCRIBE', 'TOPIC'),
    ...access.permissionsOnAll('DESCRIBE_CONFIGS', 'TOPIC'),
    ...access.permissionsOnAll('DESCRIBE_CONFIGS', 'GROUP'),
  ]
}

/** For images and commands of the metadata. They cannot be filtered: their reader replays them, and compares the state hash. */
export const WHOLE_METADATA: Restriction = rights((_, access) =>
  access.caller.mechanism === 'node' ? [onCluster('DESCRIBE')] : wholeMetadataPermissions(access),
)

function topicOf({ params }: Unchecked): string {
  return textIn(params.name ?? params.topic)
}

/** For the topic in the path. */
export function topicPermission(operation: Operation): Restriction {
  return rights(request => [onTopic(operation, topicOf(request))])
}

/** The right on the cluster will do as well, as in Kafka. */
export function topicOrClusterPermission(operation: Operation): Restriction {
  return rights((request, access) =>
    access.isGranted(onCluster(operation)) ? [] : [onTopic(operation, topicOf(request))],
  )
}

/** Returns the name of a group, a transactional id or a user, which may be in the query. */
export function nameOf(segment: unknown, { name }: Unchecked['query']): string {
  return nameIn(textIn(segment), name === undefined ? {} : { name: textIn(name) })
}

export function groupPermission(operation: Operation): Restriction {
  return rights(({ params, query }) => [onGroup(operation, nameOf(params.groupId, query))])
}

export function transactionPermission(operation: Operation): Restriction {
  return rights(({ params, query }) => [onTransaction(operation, nameOf(params.transactionalId, query))])
}

export function isSelf(caller: Caller, name: string): boolean {
  return !isAnonymous(caller) && userNameOf(caller.principal) === name
}
