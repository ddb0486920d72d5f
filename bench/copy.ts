// How fast is a topic copied from Apache Kafka into DMQ, beside MirrorMaker 2? npm run bench -- copy [--partitions 10,1000] ...
//
// One broker of each. Time and CPU count from the first record that arrives, so that the start of the JVM is left out. CPU and memory
// are those of the copying process. Needs Linux, Java 25 and Maven.

import { type ChildProcess, spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { LATEST, listOffsets } from '../src/shared/protocol/kafka/apis/list-offsets.ts'
import { encodeRequest } from '../src/shared/protocol/kafka/headers.ts'
import { installConnect, spawnKafka } from '../test/harness/apache-kafka/kafka.ts'
import { fillEvenly } from '../test/harness/kafka/light-producer.ts'
import { Link } from '../test/harness/kafka/link.ts'
import { numberIn } from '../test/harness/proc.ts'
import { untilSteadily } from '../test/harness/until.ts'
import { type Target, withTargets } from './lib/kafka-targets.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { LAST_SIGNAL, PROFILE_FLAGS } from './lib/servers.ts'

const values = benchOptions('copy', 'How fast is a topic copied, beside MirrorMaker 2?', {
  partitions: [[10, 1_000], 'of the topic'],
  megabytes: [1_000, 'in the topic, at least'],
})
const RECORD_BYTES = 1_000
const LOOK_MS = 100

/** Returns the end of each partition; -1: it is not served. */
async function endsIn(link: Link, name: string, count: number): Promise<number[]> {
  const partitions = Array.from({ length: count }, (_, partitionIndex) => ({
    partitionIndex,
    timestamp: LATEST,
  }))
  const frame = encodeRequest(listOffsets, 2, { replicaId: -1, topics: [{ name, partitions }] as never })
  return link.ask(listOffsets, 2, frame, ({ topics }) => topics[0]!.partitions.map(({ offset }) => offset))
}

async function recordsIn(link: Link, name: string, count: number): Promise<number> {
  return (await endsIn(link, name, count)).reduce((sum, end) => sum + Math.max(0, end), 0)
}

async function measure(
  copier: ChildProcess,
  arrived: () => Promise<number>,
  records: number,
): Promise<Figures> {
  const pid = copier.pid!
  const copied = (): Promise<number> => {
    if (copier.exitCode !== null)
      throw new Error(`exit code ${copier.exitCode}: ${copier.spawnargs.join(' ')}`)
    return arrived()
  }
  try {
    const first = await untilSteadily('a first record', async () => (await copied()) || null)
    const [began, cpu] = [performance.now(), cpuSeconds(pid)]
    for (let count = first; count < records;) {
      // Each look costs the target time.
      await pause(LOOK_MS)
      count = await untilSteadily(`more than ${count} of ${records} records`, () =>
        copied().then(now => (now > count ? now : null)),
      )
    }
    const megabytes = ((records - first) * RECORD_BYTES) / 1e6
    return {
      'MB/s': (1_000 * megabytes) / (performance.now() - began),
      'CPU us/MB': (1e6 * (cpuSeconds(pid) - cpu)) / megabytes,
      'peak MiB': numberIn(pid, 'status', 'VmHWM') / 1024,
    }
  } finally {
    copier.kill(copier.spawnfile === process.execPath ? LAST_SIGNAL : 'SIGKILL')
  }
}

function dmqCopy(ours: Target, theirs: Target): ChildProcess {
  const { services } = JSON.parse(readFileSync(join(ours.folder, 'services.json'), 'utf8'))
  const [{ port }] = services['metadata-services']
  const ends = ['--from', `kafka://127.0.0.1:${theirs.port}`, '--to', `127.0.0.1:${port}`]
  return spawn(
    process.execPath,
    [
      ...PROFILE_FLAGS,
      'bin/dmq.mjs',
      'copy',
      ...ends,
      '--topic',
      'bench',
      '--rename',
      'bench=copied',
      '--follow',
    ],
    { stdio: 'inherit' },
  )
}

function mirrorMaker(ours: Target, theirs: Target): ChildProcess {
  const file = join(theirs.folder, 'mm2.properties')
  const kinds = [
    'checkpoints.topic',
    'heartbeats.topic',
    'offset-syncs.topic',
    'offset.storage',
    'status.storage',
    'config.storage',
  ]
  const lines = [
    'clusters=apache,dmq',
    `apache.bootstrap.servers=127.0.0.1:${theirs.port}`,
    `dmq.bootstrap.servers=127.0.0.1:${ours.port}`,
    'apache->dmq.enabled=true',
    'apache->dmq.topics=bench',
    'tasks.max=2',
    'dmq.producer.batch.size=262144',
    'replication.factor=1',
    ...kinds.map(kind => `${kind}.replication.factor=1`),
  ]
  writeFileSync(file, lines.join('\n'))
  // The heap of its start script. With 512 MiB and 1,000 partitions it runs full collections.
  return spawnKafka('org.apache.kafka.connect.mirror.MirrorMaker', [file], ['-Xms256M', '-Xmx2G'])
}

installConnect()
console.log(machineLine())
for (const partitions of values.partitions)
  await withTargets({ brokers: 1, partitions }, async targets => {
    const [ours, theirs] = targets as [Target, Target]
    using theirLink = await Link.to(theirs.port)
    await untilSteadily(
      'Kafka leads all partitions',
      async () => !(await endsIn(theirLink, 'bench', partitions)).includes(-1) || null,
    )
    const records = await fillEvenly(theirs, RECORD_BYTES, values.megabytes * 1e6)
    using link = await Link.to(ours.port)
    const runs = [
      [await measure(dmqCopy(ours, theirs), () => recordsIn(link, 'copied', partitions), records)],
      [await measure(mirrorMaker(ours, theirs), () => recordsIn(link, 'apache.bench', partitions), records)],
    ]
    printRuns(
      `${partitions} partitions`,
      [
        { ...ours, name: 'dmq copy' },
        { ...theirs, name: 'MirrorMaker 2' },
      ],
      runs,
    )
  })
