import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'

export function hiddenJobsText(queue: string): string {
  return `some of its jobs are not shown: you lack the permission DESCRIBE on the topic ${queueLogNameOf(queue)}. An administrator gives it with --manage`
}
