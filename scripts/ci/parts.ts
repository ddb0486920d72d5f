// The parts of CI. Each runs alone on a clean checkout. Every file of tests belongs to exactly one.

import { projectFiles } from '../../harness/files.ts'
import { LAST_RELEASE } from '../../test/releases/releases.ts'

export type Part = {
  readonly name: string
  readonly about: string
  /** `gate`: for each change. `shared`: each night, and the gate takes a share of these. `nightly`: only each night. */
  readonly stage: 'gate' | 'shared' | 'nightly'
  /** A line of bash that installs what it needs. */
  readonly install?: string
  /** Patterns of its files of tests. A file that several parts name belongs to the first of them, and to `long` or `short` last. */
  readonly files?: readonly string[]
  /** A line of bash. Default: {@link suiteOf}. In the second stage, `SEED` is a fresh one. */
  readonly command?: string
  /** Set if GitHub's own runners cannot run it. `variable`: that of the repository which has the label of one that can. */
  readonly runner?: { readonly needs: string; readonly variable: string }
}

const LONG = ['test/long/*.test.ts', 'test/**/*.long.test.ts']
/** They share processes, as those of `npm test` do, so the gate takes no longer for having them apart. */
const DETAILS = [
  'test/api/contract.test.ts',
  'test/bullmq/{handlers,schedulers}.test.ts',
  'test/cli/job.test.ts',
  'test/cluster/moved-node.test.ts',
  'test/docs/examples.test.ts',
  'test/kafka/{admin,own-configs,share-groups}.test.ts',
  'test/queue-client/{control,direct,one-view,schedule,shared-ids,stream,unique-ids,whole-queue}.test.ts',
  'test/queues/{create,delivery,direct-races,first-start,flow-slots,job-lists,key-room,nameless-batches,purge-dead,schedule,short-way,unique-ids}.test.ts',
  'test/schemas/adopting.test.ts',
  'test/security/job-lists.test.ts',
  'test/testing/{queues,service}.test.ts',
  'test/unit/clients/copy/{catalog,compaction}.test.ts',
  'test/unit/metadata-node/{consensus/driver-crash,raft/default-timing}.test.ts',
  'test/unit/shared/{metadata/snapshot,schemas/fuzz}.test.ts',
  'test/unit/storage-node/records/{flushing,indexes,journal-damage,truncation}.test.ts',
  'test/unit/storage-node/topics/topic-reader.test.ts',
]
/** The flags of each batch of seeds, with its minutes. */
const SIMULATIONS = {
  '': 5,
  '--joins': 4,
  '--brokers 4 --draw none': 6,
  '--brokers 6 --hosts': 5,
  '--brokers 4': 30,
}
const BUG_PARTS = 8
const READS_RECORDS = 'test/kafka/{protocol,{follow,large-reads,replication}.long}.test.ts'

const script = (file: string): string => `node scripts/bootstrap.mjs scripts/${file}`
export const suiteOf = (name: string): string => `npm test --silent -- --part ${name}`

const GATE: readonly Omit<Part, 'stage'>[] = [
  { name: 'check', about: 'lint, format and types', command: 'npm run --silent check' },
  {
    name: 'short',
    about: 'npm test, with the loopback addresses of macOS',
    install: '.ci/clients python',
    files: ['test/**/*.test.ts'],
    command: '.ci/as-laptop .ci/with-postgres npm test',
  },
  {
    name: 'details',
    about: 'tests like those of npm test, for which its three minutes have no room',
    files: DETAILS,
    command: `.ci/as-laptop ${suiteOf('details')}`,
  },
  {
    name: 'long',
    about:
      "the long tests that need only Node, with the kept seeds, Kafka's kept answers and the data of each release",
    files: LONG,
  },
  {
    name: 'outside',
    about: 'one path through librdkafka, Chromium, PostgreSQL, nginx and the last release',
    install: '.ci/clients debian python',
    files: [
      'test/compat/{compression-type,mixed-group}.long.test.ts',
      'test/console/queues.long.test.ts',
      'test/cluster/{log-stores,mirror,postgres-tls}.long.test.ts',
      'test/unit/metadata-node/mirror/contract.long.test.ts',
      'test/queue-client/{links,page}.long.test.ts',
      'test/kafka/transactions.long.test.ts',
      'test/releases/rolling.long.test.ts',
    ],
    command: `.ci/with-postgres ${suiteOf('outside')}`,
  },
  {
    name: 'no-sendfile',
    about: 'the other way of records to their consumers',
    command: `STORAGE_SENDFILE=false ${suiteOf('long')} ${READS_RECORDS}`,
  },
  {
    name: 'pack',
    about: "the README's samples, and an install of the packed package",
    command: script('installs.ts pack'),
  },
]

const SHARED: readonly Omit<Part, 'stage'>[] = [
  {
    name: 'clients',
    about: "foreign clients, and Kafka's own tools",
    install: '.ci/clients debian python kaskade go javascript kafka',
    files: ['test/compat/*.test.ts', 'test/copy/old-kafka.long.test.ts'],
  },
  {
    name: 'schemas',
    about: 'foreign serializers, and the judges of schemas',
    install: '.ci/clients schemas',
    files: ['test/schemas/{clients,referees}.long.test.ts'],
  },
  {
    name: 'console',
    about: 'the console in Chromium',
    install: '.ci/clients debian',
    files: ['test/console/*.test.ts', 'test/security/own-certificates.long.test.ts'],
  },
  {
    name: 'seaweedfs',
    about: 'backups and tiers in a real bucket',
    install: '.ci/clients seaweedfs',
    files: ['test/copy/bucket{,-store}.long.test.ts', 'test/tiers/bucket.long.test.ts'],
  },
  {
    name: 'releases',
    about: 'upgrades and downgrades with the programs of older releases',
    files: [
      'test/releases/older-*.long.test.ts',
      'test/long/upgrade.test.ts',
      'test/cluster/rolling-upgrade.long.test.ts',
    ],
  },
  {
    name: 'disasters',
    about: 'restores, clones, lost disks and quorums, and a year of use',
    files: [
      'test/tiers/{recoveries,restores,short-disks}.long.test.ts',
      'test/simulation/tiers.long.test.ts',
      'test/cluster/copies.long.test.ts',
      'test/cli/server-{nodes,quorum}.long.test.ts',
      'test/long/{operations,year}.test.ts',
    ],
  },
  {
    name: 'features',
    about: 'fixed seeds of the simulator for flows, fair queues, copies, schemas, hosts and joins',
    files: ['test/simulation/{flows,keys,copies,schemas,hosts,joins}.long.test.ts'],
  },
  {
    name: 'limits',
    about: 'queues at their limits, fuzzed REST requests, and a history under faults',
    files: [
      'test/queues/{limits,queue-limit,large-results}.long.test.ts',
      'test/queue-client/backlog.long.test.ts',
      'test/api/fuzz.long.test.ts',
      'test/soak/history.long.test.ts',
    ],
  },
  {
    name: 'chart',
    about: 'the chart, the unit and the Compose files',
    install: '.ci/deploy-tools',
    files: ['test/deploy/{chart,units}.long.ts'],
  },
  { name: 'examples', about: 'examples/ on each supported runtime', command: 'npm run --silent examples' },
  { name: 'installs', about: 'an install from git', command: script('installs.ts git') },
  {
    name: 'referee',
    about: 'the same requests to Apache Kafka and to DMQ',
    install: '.ci/clients kafka',
    command: `npm run --silent referee -- --seed \${SEED:-1}`,
  },
]

const NIGHTLY: readonly Omit<Part, 'stage'>[] = [
  { name: 'audit', about: 'known vulnerabilities of shipped packages', command: script('audit.ts') },
  {
    name: 'seeds',
    about: 'fresh seeds of the simulator',
    command: Object.entries(SIMULATIONS)
      .map(([flags, minutes]) => `npm run --silent simulate -- --minutes ${minutes} --seed $SEED ${flags}`)
      .join(' && '),
  },
  ...Array.from({ length: BUG_PARTS }, (_, i) => ({
    name: `bugs-${i + 1}`,
    about: 'planted bugs, which the simulator or a named test must find',
    command: `npm run --silent mutate -- --shard ${i + 1}/${BUG_PARTS}`,
  })),
  {
    name: 'soaks',
    about: 'records, tiers and transactions at real processes, with loss of power',
    install: '.ci/clients python seaweedfs',
    files: ['test/soak/*.long.ts'],
    // Each takes both cores.
    command: `for file in test/soak/*.long.ts; do ${suiteOf('soaks')} $file; done`,
  },
  {
    name: 'endurance',
    about: "copies from and to Apache Kafka, and the stalls of a large cluster's requests",
    install: '.ci/clients debian python go javascript kafka',
    files: ['test/copy/kafka.long.ts', 'test/long/stalls.long.ts'],
  },
  {
    name: 'deploy',
    about: "the image, readiness, and the manual's commands on machines with systemd",
    install: '.ci/deploy-tools',
    files: ['test/deploy/{image,manual,readiness}.long.ts'],
  },
  {
    name: 'kubernetes',
    about: 'the chart on a real Kubernetes',
    install: '.ci/deploy-tools kubernetes',
    files: ['test/deploy/kubernetes.long.ts'],
    runner: { needs: 'cgroups v1', variable: 'DMQ_RUNNER_WITH_CGROUPS_V1' },
  },
  {
    name: 'buckets',
    about: 'backups in MinIO and Ceph',
    install: '.ci/bucket-servers',
    files: ['test/copy/servers.long.ts'],
  },
  {
    name: 'large-copy',
    about: '10 GB through dmq copy',
    install: '.ci/clients seaweedfs',
    files: ['test/copy/large.long.ts'],
    runner: { needs: '30 GB of free disk', variable: 'DMQ_RUNNER_WITH_LARGE_DISK' },
  },
  {
    name: 'keycloak',
    about: 'single sign-on at a real Keycloak',
    install: '.ci/clients debian && .ci/keycloak',
    files: ['test/security/keycloak.long.ts'],
  },
  {
    name: 'bullmq',
    about: 'the same steps in dmq-queue and in BullMQ, BullMQ on Redis and on DMQ, and the move between them',
    files: ['test/queue-client/bullmq.long.ts', 'test/bullmq/*.long.ts'],
  },
  {
    name: 'cost',
    about: 'no record or job takes over 5 % more instructions than in the last release',
    install: '.ci/clients valgrind',
    command: `npm run --silent bench -- cost --count instructions --beside ${LAST_RELEASE} --limit 105`,
  },
]

export const PARTS: readonly Part[] = [
  ...GATE.map(part => ({ ...part, stage: 'gate' as const })),
  ...SHARED.map(part => ({ ...part, stage: 'shared' as const })),
  ...NIGHTLY.map(part => ({ ...part, stage: 'nightly' as const })),
]

export function partNamed(name: string): Part {
  const part = PARTS.find(one => one.name === name)
  if (part !== undefined) return part
  console.error(`there is no part ${name}; expected one of: ${PARTS.map(one => one.name).join(' ')}`)
  process.exit(2)
}

export function longFiles(): string[] {
  return projectFiles(LONG)
}

export function filesOf(part: Part): string[] {
  const before = PRECEDENCE.slice(0, PRECEDENCE.indexOf(part))
  const taken = new Set(before.flatMap(({ files = [] }) => projectFiles(files)))
  return projectFiles(part.files ?? []).filter(file => !taken.has(file))
}

const PRECEDENCE = [
  ...PARTS.filter(({ name }) => name !== 'short' && name !== 'long'),
  partNamed('long'),
  partNamed('short'),
]
