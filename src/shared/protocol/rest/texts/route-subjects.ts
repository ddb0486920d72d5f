import type { Needs } from 'dmq-wire/rest/needs'

export const INTERNAL = 'Internal'
const REGISTRY = 'Schema registry'
const OTHER = 'Other'

/** The subjects in the order of an index, each with the paths that it has below `/api/v1/KIND`. The first match counts. */
const PATHS: Readonly<Record<string, RegExp>> = {
  'Queues and jobs': /^\/(queues|jobs)\b/,
  'Delayed, unique and repeating jobs': /^\/schedules\b/,
  Records: /^\/records\b/,
  Topics: /^\/(thin-)?topics\b(?!.*\/lost-transactions)/,
  'Consumer groups': /^\/consumer-groups\b/,
  Transactions: /\/(lost-)?transactions\b/,
  [REGISTRY]: /^\/(schemas|subjects|config)\b/,
  Brokers: /^\/brokers\b/,
  'Partition reassignment and leader election': /^\/(reassignments|rebalance|elections)\b/,
  'Replicas on a storage node': /^\/(partitions|kept-logs)\b/,
  'Cluster, configs and quotas': /^\/(cluster|controller|features|configs|quotas|processes|changes)\b/,
  'Quorum and metadata replication': /^\/(api\/v1\/raft|quorum|sync)\b/,
  'Tiered storage': /^\/tiers\b/,
  'Copies between clusters': /^\/(copies|copied)\b/,
  Security: /^\/(security|explain\/access)\b/,
  'Health and monitoring':
    /^\/(health|metrics|status|explain|overview|events|figures|history|servers|plan|trends)\b/,
}

/** Only nodes call these, although their permissions do not say so. */
const ALSO_INTERNAL = ['GET /api/v1/raft/newcomer', 'POST /api/v1/metadata/sync']

export const SUBJECTS: readonly string[] = [...Object.keys(PATHS), OTHER, INTERNAL]

/** `url` is the whole path, with its prefix. */
export type RouteAddress = {
  readonly method: string
  readonly url: string
  readonly needs?: Needs | undefined
  readonly isOfRegistry?: boolean | undefined
}

/** Returns the heading under which `/docs` and the manual list a route. */
export function subjectOf({ method, url, needs, isOfRegistry }: RouteAddress): string {
  if ((typeof needs === 'object' && 'nodes' in needs) || ALSO_INTERNAL.includes(`${method} ${url}`))
    return INTERNAL
  if (isOfRegistry === true) return REGISTRY
  const path = url.replace(/^\/api\/v1\/(metadata|storage)/, '')
  return Object.keys(PATHS).find(subject => PATHS[subject]!.test(path)) ?? OTHER
}

/** Returns the subjects that have a route, in the order of an index. */
export function bySubject<T extends { readonly subject: string }>(routes: readonly T[]): [string, T[]][] {
  return [...Map.groupBy(routes, ({ subject }) => subject)].sort(
    ([a], [b]) => SUBJECTS.indexOf(a) - SUBJECTS.indexOf(b),
  )
}
