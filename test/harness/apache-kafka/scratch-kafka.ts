import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installKafka, startKafka } from './kafka.ts'

/** Dispose of it to end its brokers and delete their data. */
export type ScratchKafka = AsyncDisposable & { readonly ports: readonly number[] }

/**
 * Starts Apache Kafka in a temporary folder, with the lines of `more` for each id. It differs from its defaults only where those need
 * three brokers, make clients wait, or are options in DMQ.
 */
export async function startScratchKafka(
  brokers: number,
  more = (_id: number, _folder: string): string[] => [],
): Promise<ScratchKafka> {
  installKafka()
  const folder = mkdtempSync(join(tmpdir(), 'dmq-kafka-'))
  const servers = await startKafka(folder, brokers, id => [
    'auto.create.topics.enable=false',
    'group.initial.rebalance.delay.ms=0',
    'group.consumer.assignment.interval.ms=0',
    `share.coordinator.state.topic.replication.factor=${brokers}`,
    'share.coordinator.state.topic.min.isr=1',
    'share.coordinator.state.topic.num.partitions=1',
    `transaction.state.log.replication.factor=${brokers}`,
    'transaction.state.log.min.isr=1',
    ...more(id, folder),
  ])
  return {
    ports: servers.map(({ port }) => port),
    async [Symbol.asyncDispose]() {
      await Promise.all(servers.map(server => server.end('SIGKILL')))
      rmSync(folder, { recursive: true, force: true })
    },
  }
}
