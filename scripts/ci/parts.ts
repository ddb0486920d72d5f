// What CI runs. Each part installs what it needs, and so runs alone on a clean checkout.

import { LAST_RELEASE } from '../../test/releases/releases.ts'
import type { Kind } from './kinds.ts'

export type Part = {
  readonly name: string
  readonly about: string
  /** A line of bash. */
  readonly install?: string
  /** Lines of bash. `.ci/run all` remembers each one that has passed. */
  readonly steps: readonly string[]
  /** Set if GitHub's own runners cannot run it. `variable`: that of the repository which has the label of one that can. */
  readonly runner?: { readonly needs: string; readonly variable: string }
}

const script = (file: string): string => `node scripts/bootstrap.mjs scripts/${file}`
const npm = (name: string, args: string): string => `npm run --silent ${name} -- ${args}`

/** `folders` are those in `test/`. Without any: all. */
export function suite(kind: Kind, folders: readonly string[] = []): string {
  return npm('test', ['--kind', kind, ...folders.map(folder => `test/${folder}`)].join(' '))
}

const READS_RECORDS = 'test/kafka/{protocol,follow,large-reads,replication}.cluster.test.ts'

/** `folders`: as for {@link suite}. */
export function clusterPart(folders: readonly string[] = []): Part {
  const hasKafka = folders.length === 0 || folders.includes('kafka')
  return {
    name: 'cluster',
    about: 'the tests that start a cluster, real or simulated',
    steps: [
      suite('cluster', folders),
      // Records have a second way to their consumers.
      ...(hasKafka ? [`STORAGE_SENDFILE=false ${npm('test', READS_RECORDS)}`] : []),
    ],
  }
}

/** Every change must pass these, and the cluster tests of its folders. */
export const ALWAYS: readonly Part[] = [
  { name: 'check', about: 'lint, format and types', steps: ['npm run --silent check'] },
  {
    name: 'unit',
    about: 'npm test, with the loopback addresses of macOS',
    steps: ['.ci/as-laptop npm test'],
  },
  {
    name: 'package',
    about: "npm start, the README's samples, and an install of the packed package",
    steps: ['.ci/as-laptop npm run --silent first-run', script('installs.ts pack')],
  },
]

/** The release check. Each test that needs software from outside is in the part of its folder. */
export const PARTS: readonly Part[] = [
  ...ALWAYS,
  clusterPart(),
  {
    name: 'releases',
    about: 'upgrades and downgrades with the programs of earlier releases',
    steps: [suite('outside', ['releases'])],
  },
  {
    name: 'clients',
    about:
      "foreign clients and serializers, Kafka's own tools, and the same requests to Apache Kafka and to DMQ",
    install: '.ci/clients debian python kaskade go javascript kafka schemas promtool',
    steps: [suite('outside', ['compat', 'kafka', 'queues', 'schemas', 'soak']), npm('referee', '--seed 1')],
  },
  {
    name: 'libraries',
    about:
      'dmq-queue and dmq-bullmq beside BullMQ on Redis and behind nginx, the examples, and an install from git',
    // npm would keep the packages of an earlier run, which have the same version.
    install:
      '.ci/clients debian && npm run --silent pack && rm -rf examples/shop/node_modules && (cd examples/shop && npm install --no-package-lock --ignore-scripts)',
    steps: [
      `.ci/with-postgres ${suite('outside', ['bullmq', 'queue-client'])}`,
      '.ci/with-postgres npm test --prefix examples/shop',
      'npm run --silent examples',
      script('installs.ts git'),
    ],
  },
  {
    name: 'console',
    about: 'the console in Chromium, and single sign-on at Keycloak',
    install: '.ci/clients debian && .ci/keycloak',
    steps: [suite('outside', ['console', 'security'])],
  },
  {
    name: 'storage',
    about: 'metadata in PostgreSQL; backups and tiers in SeaweedFS, MinIO and Ceph',
    install: '.ci/clients seaweedfs && .ci/bucket-servers',
    steps: [`.ci/with-postgres ${suite('outside', ['cluster', 'copy', 'tiers', 'unit'])}`],
  },
  {
    name: 'deploy',
    about:
      "the chart, the image, the unit, the Compose files, and the manual's commands on machines with systemd",
    install: '.ci/deploy-tools',
    steps: [suite('outside', ['deploy'])],
  },
  {
    name: 'kubernetes',
    about: 'the chart on a real Kubernetes',
    install: '.ci/deploy-tools kubernetes',
    steps: [suite('outside', ['kubernetes'])],
    runner: { needs: 'cgroups v1', variable: 'DMQ_RUNNER_WITH_CGROUPS_V1' },
  },
  { name: 'audit', about: 'known vulnerabilities of shipped packages', steps: [script('audit.ts')] },
]

/** The flags of each batch of seeds, with its minutes. */
const SIMULATIONS = {
  '': 5,
  '--joins': 4,
  '--brokers 4 --draw none': 6,
  '--brokers 6 --hosts': 5,
  '--brokers 4': 30,
}
/** A job of GitHub has two hours. */
const BUG_SHARDS = 8

/** These search for faults that no test knows yet, or test the tests. They hold up no release. `SEED` is a fresh one. */
export const WEEKLY: readonly Part[] = [
  {
    name: 'seeds',
    about: 'fresh seeds of the unit tests, the referee, the simulator and the laws of a queue',
    install: '.ci/clients kafka',
    steps: [
      'npm test',
      npm('referee', '--seed $SEED'),
      ...Object.entries(SIMULATIONS).map(([flags, minutes]) =>
        npm('simulate', `--minutes ${minutes} --seed $SEED ${flags}`),
      ),
      npm('laws', '--minutes 30 --seed $SEED --shrink'),
    ],
  },
  {
    name: 'soaks',
    about:
      'records, tiers and transactions under loss of power, a year of use, a very large cluster, a very large flow and import, and a disk that queues fill',
    install: '.ci/clients python seaweedfs',
    // Each takes both cores.
    steps: [
      'records',
      'tiers',
      'transactions',
      'year',
      'stalls',
      'large-flow',
      'large-import',
      'steps',
      'full-disk',
    ].map(name => npm('test', `test/soak/long/${name}.ts`)),
  },
  {
    name: 'large-queues',
    about: '200,000 jobs in each queue of 0.8, migrated while leaders are killed',
    steps: [
      `DMQ_TEST_JOBS=200000 DMQ_TEST_SEED=$SEED ${npm('test', 'test/releases/large-queues.outside.test.ts')}`,
    ],
  },
  {
    name: 'large-copy',
    about: '10 GB through dmq copy',
    install: '.ci/clients seaweedfs',
    steps: [npm('test', 'test/soak/long/large-copy.ts')],
    runner: { needs: '30 GB of free disk', variable: 'DMQ_RUNNER_WITH_LARGE_DISK' },
  },
  {
    name: 'cost',
    about: 'no record or job takes over 5 % more instructions than in the last release',
    install: '.ci/clients valgrind',
    steps: [npm('bench', `cost --count instructions --beside ${LAST_RELEASE} --limit 105`)],
  },
  ...Array.from({ length: BUG_SHARDS }, (_, i) => ({
    name: `bugs-${i + 1}`,
    about: 'planted bugs, which the simulator or a named test must find',
    steps: [
      ...(i === 0 ? [npm('test', 'test/simulator/mutations/types.ts')] : []),
      npm('mutate', `--shard ${i + 1}/${BUG_SHARDS}`),
    ],
  })),
]
