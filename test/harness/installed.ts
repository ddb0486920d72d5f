import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { KAFKA_LIBRARY } from './apache-kafka/kafka.ts'
import { OLD_KAFKA_LIBRARY } from './apache-kafka/old-kafka.ts'

/** A program that tests need, and that is no package of npm: `.ci/clients` installs it. */
export type Program = { readonly name: string; readonly isInstalled: () => boolean }

export const APACHE_KAFKA: Program = {
  name: 'Apache Kafka',
  isInstalled: () => existsSync(join(KAFKA_LIBRARY, 'done')),
}

export const OLD_KAFKA: Program = {
  name: 'Apache Kafka 2.8',
  isInstalled: () => existsSync(join(OLD_KAFKA_LIBRARY, 'done')),
}

/** The folder of kaskade, a console, with its Python. */
export const KASKADE_FOLDER = join('.dmq', 'clients', 'kaskade')
export const KASKADE: Program = {
  name: 'kaskade',
  isInstalled: () => existsSync(join(KASKADE_FOLDER, 'done')),
}

/** The program of SeaweedFS, which serves buckets with S3's API. */
export const WEED = join('.dmq', 'clients', 'seaweedfs', 'bin', 'weed')
export const SEAWEEDFS: Program = { name: 'SeaweedFS', isInstalled: () => existsSync(WEED) }

export const JQ: Program = { name: 'jq', isInstalled: () => spawnSync('jq', ['--version']).status === 0 }

/** Returns why tests of the program are skipped. With DMQ_TEST_CLIENTS=all nothing is skipped: without the program, its tests fail. */
export function unlessInstalled({ name, isInstalled }: Program): { readonly skip: string | false } {
  const isSkipped = process.env.DMQ_TEST_CLIENTS !== 'all' && !isInstalled()
  return { skip: isSkipped && `${name} is not installed (.ci/clients)` }
}
