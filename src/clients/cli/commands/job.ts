import type { Command } from 'commander'
import { cancelFlowCommand, removeCommand, retryCommand } from './job-change.ts'
import { listCommand } from './job-list.ts'
import { eventsCommand, logCommand } from './job-reports.ts'
import { rescheduleCommand } from './job-reschedule.ts'
import { sendCommand } from './job-send.ts'
import { showCommand } from './job-show.ts'
import { signalCommand } from './job-signal.ts'
import { waitCommand } from './job-wait.ts'

export function job(program: Command): void {
  const group = program.command('job').description('the jobs of a queue: send, list, retry and remove them')
  sendCommand(group)
  listCommand(group)
  showCommand(group)
  retryCommand(group)
  signalCommand(group)
  removeCommand(group)
  cancelFlowCommand(group)
  rescheduleCommand(group)
  waitCommand(group)
  logCommand(group)
  eventsCommand(group)
}
