// The commands for jobs that `dmq queue` had in release 0.6. Scripts use them, so they work, and no help lists them.

import { type Command, Help } from 'commander'
import { cronCommands } from './cron.ts'
import { removeCommand, retryCommand } from './job-change.ts'
import { eventsCommand, logCommand } from './job-reports.ts'
import { rescheduleCommand } from './job-reschedule.ts'
import { sendCommand } from './job-send.ts'
import { showCommand } from './job-show.ts'
import { olderResultCommand } from './job-wait.ts'
import { olderJobsCommand, olderTrackedCommand } from './queue-older-lists.ts'
import { olderScheduleCommands } from './queue-older-schedule.ts'

const SUCCESSORS: Readonly<Record<string, string>> = {
  send: 'job send',
  jobs: 'job list',
  tracked: 'job list',
  scheduled: 'job list',
  job: 'job show',
  retry: 'job retry',
  remove: 'job remove',
  cancel: 'job remove',
  reschedule: 'job reschedule',
  result: 'job wait',
  log: 'job log',
  events: 'job events',
  repeat: 'cron set',
  repeats: 'cron list',
  'run-now': 'cron run',
  'pause-repeating': 'cron pause',
  'resume-repeating': 'cron resume',
  'stop-repeating': 'cron delete',
}

export function olderCommands(group: Command): void {
  sendCommand(group)
  olderJobsCommand(group)
  olderTrackedCommand(group)
  olderScheduleCommands(group)
  showCommand(group, 'job')
  retryCommand(group)
  removeCommand(group)
  rescheduleCommand(group)
  olderResultCommand(group)
  logCommand(group)
  eventsCommand(group)
  cronCommands(group, verb => Object.keys(SUCCESSORS).find(name => SUCCESSORS[name] === `cron ${verb}`)!)

  const older = group.commands.filter(command => Object.hasOwn(SUCCESSORS, command.name()))
  for (const command of older)
    command.description(
      `${command.description()}. This is an older command: use dmq ${SUCCESSORS[command.name()]}`,
    )
  group.configureHelp({
    visibleCommands: command => new Help().visibleCommands(command).filter(one => !older.includes(one)),
  })
}
