import { configList } from '../../../shared/metadata/topic-config.ts'

type Config = Readonly<Record<string, string>>

/** True if old records of the topic are deleted. */
export function isDeleting(config: Config): boolean {
  return configList(config, 'cleanup.policy').includes('delete')
}

/** True if the topic keeps only the newest record of each key. */
export function isCompacted(config: Config): boolean {
  return configList(config, 'cleanup.policy').includes('compact')
}
