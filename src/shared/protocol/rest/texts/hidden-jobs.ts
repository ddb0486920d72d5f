import { scheduleNameOf } from 'dmq-wire/base/schedule-name'

export function hiddenJobsText(queue: string): string {
  return `some of its jobs are not shown: you lack the permission DESCRIBE on the topic ${scheduleNameOf(queue)}. An administrator gives it with --manage`
}
