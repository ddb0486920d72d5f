import { DmqError } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import { RequestFailed, reasonOf } from 'dmq-wire/rest/client/request-failed'
import type { NodeKind } from 'dmq-wire/security/caller'
import {
  type FeatureLevels,
  type FeatureRange,
  SERVED_FROM,
  supports,
} from '../../../shared/metadata/features.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Context } from '../context.ts'

const TIMEOUT_MS = 3_000

type Asked = { readonly name: string; readonly kind: NodeKind; readonly url: string | undefined }
type Ranges = ReadonlyMap<string, FeatureRange>

/**
 * Asks every node that applies commands whether it supports these levels: the members of the quorum, and the storage
 * nodes that replay (those that are OFFLINE as well: they come back). Throws FEATURE_UPDATE_FAILED, which names the
 * nodes that do not.
 */
export async function assertSupported(context: Context, levels: FeatureLevels): Promise<void> {
  if (Object.keys(levels).length === 0) return

  const asked = otherNodes(context)
  const found = await Promise.all(asked.map(each => whyNot(context, each, levels)))
  const against = found.filter(why => why !== null)
  if (against.length === 0) return

  const wanted = Object.entries(levels)
    .map(([name, level]) => `${name} ${level}`)
    .join(', ')
  throw new DmqError(
    'FEATURE_UPDATE_FAILED',
    `${wanted} cannot be in force: ${against.slice(0, 10).join('; ')}. Every node must run a release that supports it; ` +
      'upgrade and start them, or remove them from the cluster',
    { nodes: asked.filter((_, i) => found[i] !== null).map(({ name }) => name) },
  )
}

/** Returns all other nodes that apply commands, each with its address. */
export function otherNodes({ nodeId, consensus, metadata, urlOf }: Context): Asked[] {
  const { voters, learners } = consensus.status()
  const metadataNodes = [...voters, ...learners]
    .filter(({ id }) => id !== nodeId)
    .map(({ id }): Asked => ({ name: `metadata node ${id}`, kind: 'metadata', url: urlOf(id) }))

  // A plain client keeps no copy of the metadata.
  const storageNodes = metadata.image
    .brokers()
    .filter(({ incarnationId }) => incarnationId !== null)
    .map(
      ({ brokerId, host, port }): Asked => ({
        name: `storage node ${brokerId}`,
        kind: 'storage',
        url: httpUrl(host, port),
      }),
    )

  return [...metadataNodes, ...storageNodes]
}

async function whyNot(
  context: Context,
  { name, kind, url }: Asked,
  levels: FeatureLevels,
): Promise<string | null> {
  const told =
    url === undefined
      ? { why: 'its address is not known', isAway: true }
      : await ask(context, kind, url).catch(untold)
  if ('why' in told) {
    const { why, isAway } = told
    // Below the floor nothing is served, and a node that is away must not prolong that. It can only come back with this release.
    const isPassedOver = isAway && !supports(context.metadata.image.cluster, SERVED_FROM)
    return isPassedOver ? null : `${name} does not tell what it supports (${why})`
  }
  for (const [feature, level] of Object.entries(levels)) {
    const range = told.get(feature)
    if (range === undefined) return `${name} does not know ${feature}`
    if (level > range.max || level < range.min)
      return `${name} supports ${feature} ${range.min} to ${range.max}`
  }
  return null
}

/** Asks a node which levels it supports. */
async function ask({ http }: Context, kind: NodeKind, url: string): Promise<Ranges> {
  const node = { http, url, timeoutMs: TIMEOUT_MS }
  const { features = [] } = await (kind === 'metadata'
    ? callNode(node, routes.describeFeatures)
    : callNode(node, routes.storageFeatures))
  return new Map(features.map(({ feature, supported }) => [feature, supported]))
}

function untold(error: unknown): { readonly why: string; readonly isAway: boolean } {
  const answer = error instanceof RequestFailed ? error.answer : null
  if (answer === null) return { why: reasonOf(error), isAway: true }
  return { why: `it answered ${answer.status}`, isAway: false }
}
