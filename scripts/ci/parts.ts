// The parts of CI. Each runs alone on a clean checkout. The name of a file of tests says to which it belongs: `NAME.PART.test.ts`.
// `NAME.test.ts` belongs to `short`, which is `npm test`.

import { projectFiles } from '../../harness/files.ts'
import { LAST_RELEASE } from '../../test/releases/releases.ts'

export type Part = {
  readonly name: string
  readonly about: string
  /** `gate`: for each change. `shared`: each night, and in the gate of a change that concerns it most. `nightly`: only each night. */
  readonly stage: 'gate' | 'shared' | 'nightly'
  /** A line of bash that installs what it needs. */
  readonly install?: string
  /** In the second stage: the folders and files whose changes concern it, beside its own tests. */
  readonly watches?: readonly string[]
  /** A line of bash. Default: {@link suiteOf}. In the second stage, `SEED` is a fresh one. */
  readonly command?: string
  /** Set if GitHub's own runners cannot run it. `variable`: that of the repository which has the label of one that can. */
  readonly runner?: { readonly needs: string; readonly variable: string }
}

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
    command: '.ci/as-laptop .ci/with-postgres npm test',
  },
  {
    name: 'details',
    about: 'tests like those of npm test, for which it has no time',
    command: `.ci/as-laptop .ci/with-postgres ${suiteOf('details')}`,
  },
  {
    name: 'long',
    about:
      "the long tests that need only Node, with seeds of queues, Kafka's kept answers and the data of the last release",
  },
  {
    name: 'outside',
    about: 'one path through librdkafka, Chromium, PostgreSQL, nginx and the last release',
    install: '.ci/clients debian python promtool',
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
    watches: [
      'src/storage-node/kafka-api/',
      'src/storage-node/groups/',
      'src/storage-node/transactions/',
      'src/storage-node/coordinators/',
      'harness/clients/',
    ],
    install: '.ci/clients debian python kaskade go javascript kafka',
  },
  {
    name: 'schemas',
    about: 'foreign serializers, and the judges of schemas',
    watches: ['src/shared/schemas/', 'src/storage-node/registry/'],
    install: '.ci/clients schemas',
  },
  {
    name: 'console',
    about: 'the console in Chromium',
    watches: ['src/clients/console/', 'src/metadata-node/insight/'],
    install: '.ci/clients debian',
  },
  {
    name: 'seaweedfs',
    about: 'backups and tiers in a real bucket',
    watches: ['src/storage-node/tiers/', 'src/storage-node/broker/tiers/', 'src/clients/copy/'],
    install: '.ci/clients seaweedfs',
  },
  {
    name: 'releases',
    about: 'the data of older releases, and upgrades and downgrades with their programs',
    watches: ['src/shared/metadata/', 'src/shared/protocol/peers/', 'test/releases/'],
  },
  {
    name: 'disasters',
    about: 'restores, clones, lost disks and quorums, and a year of use',
    watches: [
      'src/metadata-node/controller/',
      'src/storage-node/node/',
      'src/storage-node/broker/',
      'src/server/',
    ],
  },
  {
    name: 'features',
    about:
      'the kept seeds of the simulator, and fixed ones for queues, their laws, clients, flows, keys, copies, schemas, hosts and joins',
    watches: ['simulator/', 'src/storage-node/delivery/', 'src/storage-node/queues/'],
  },
  {
    name: 'limits',
    about:
      'queues and dmq/testing at their limits, the library far from its leader, fuzzed REST requests, and a history under faults',
    watches: ['src/storage-node/jobs/', 'src/clients/queue-library/', 'src/shared/rest/', 'src/testing/'],
  },
  {
    name: 'storms',
    about: 'thousands of random histories for Raft and for the disk, fuzzed Kafka requests, and short soaks',
    watches: [
      'src/metadata-node/raft/',
      'src/metadata-node/raft-log/',
      'src/metadata-node/consensus/',
      'src/storage-node/records/',
      'src/shared/io/',
    ],
  },
  {
    name: 'security',
    about: 'securing a running cluster, changing its certificates, and stolen credentials',
    watches: ['src/shared/security/', 'src/shared/rest/rights/', 'src/server/certificates/'],
  },
  {
    name: 'chart',
    about: 'the chart, the unit and the Compose files',
    watches: ['deploy/'],
    install: '.ci/deploy-tools',
  },
  {
    name: 'examples',
    about: 'examples/ on each supported runtime',
    watches: ['examples/', 'packages/'],
    command: 'npm run --silent examples',
  },
  {
    name: 'installs',
    about: 'an install from git',
    watches: ['bin/', 'runtime/', 'scripts/bundle.ts', 'scripts/build.ts'],
    command: script('installs.ts git'),
  },
  {
    name: 'referee',
    about: 'the same requests to Apache Kafka and to DMQ',
    watches: ['referee/', 'src/shared/protocol/kafka/'],
    install: '.ci/clients kafka',
    command: `npm run --silent referee -- --seed \${SEED:-1}`,
  },
]

const NIGHTLY: readonly Omit<Part, 'stage'>[] = [
  { name: 'audit', about: 'known vulnerabilities of shipped packages', command: script('audit.ts') },
  {
    name: 'seeds',
    about: 'fresh seeds of the simulator',
    watches: [
      'simulator/',
      'src/metadata-node/raft/',
      'src/storage-node/broker/',
      'src/storage-node/delivery/',
    ],
    command: Object.entries(SIMULATIONS)
      .map(([flags, minutes]) => `npm run --silent simulate -- --minutes ${minutes} --seed $SEED ${flags}`)
      .join(' && '),
  },
  {
    name: 'laws',
    about: 'fresh seeds in which an operator acts while workers run, judged by the laws of a queue',
    watches: [
      'laws/',
      'src/storage-node/jobs/',
      'src/storage-node/delivery/',
      'src/storage-node/queues/',
      'src/clients/queue-library/',
      'src/clients/bullmq-backend/',
    ],
    command: 'npm run --silent laws -- --minutes 30 --seed $SEED --shrink',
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
    // Each takes both cores.
    command: `for file in test/soak/*.soaks.test.ts; do ${suiteOf('soaks')} $file; done`,
  },
  {
    name: 'endurance',
    about: "copies from and to Apache Kafka, and the stalls of a large cluster's requests",
    install: '.ci/clients debian python go javascript kafka',
  },
  {
    name: 'deploy',
    about: "the image, readiness, and the manual's commands on machines with systemd",
    watches: ['deploy/'],
    install: '.ci/deploy-tools',
  },
  {
    name: 'kubernetes',
    about: 'the chart on a real Kubernetes',
    watches: ['deploy/helm/'],
    install: '.ci/deploy-tools kubernetes',
    runner: { needs: 'cgroups v1', variable: 'DMQ_RUNNER_WITH_CGROUPS_V1' },
  },
  {
    name: 'buckets',
    about: 'backups in MinIO and Ceph',
    install: '.ci/bucket-servers',
  },
  {
    name: 'large-copy',
    about: '10 GB through dmq copy',
    install: '.ci/clients seaweedfs',
    runner: { needs: '30 GB of free disk', variable: 'DMQ_RUNNER_WITH_LARGE_DISK' },
  },
  {
    name: 'shop',
    about: 'examples/shop with PostgreSQL, through kills of its relays, workers and brokers',
    watches: ['examples/shop/'],
    // npm would keep the packages of an earlier run, which have the same version.
    install:
      'npm run --silent pack && rm -rf examples/shop/node_modules && (cd examples/shop && npm install --no-package-lock --ignore-scripts)',
    command: `.ci/with-postgres npm test --prefix examples/shop && .ci/with-postgres ${suiteOf('shop')}`,
  },
  {
    name: 'keycloak',
    about: 'single sign-on at a real Keycloak',
    install: '.ci/clients debian && .ci/keycloak',
  },
  {
    name: 'bullmq',
    about: 'the same steps in dmq-queue and in BullMQ, BullMQ on Redis and on DMQ, and the move between them',
    watches: ['src/clients/bullmq-backend/'],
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

/** Returns the name of the part that a file of tests belongs to. */
export function partOf(file: string): string {
  return /\.([\w-]+)\.test\.ts$/.exec(file)?.[1] ?? 'short'
}

export function filesOf(name: string): string[] {
  return projectFiles('test/**/*.test.ts').filter(file => partOf(file) === name)
}

/** The files of these two parts are quick, and share processes. */
export function isQuick(file: string): boolean {
  return ['short', 'details'].includes(partOf(file))
}
