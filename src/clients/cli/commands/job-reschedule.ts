import type { Command } from 'commander'
import { printable } from 'dmq-wire/base/printable'
import { timeText } from 'dmq-wire/base/time-text'
import { moveJob } from 'dmq-wire/rest/client/move-job'
import { inSchedule, onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import { type ScheduleFlags, timeOptions } from '../records/scheduled-lines.ts'

export function rescheduleCommand(group: Command): void {
  timeOptions(
    queueCommand(group, 'reschedule', 'change the time of a scheduled job', 'emails remind-ada --delay 1h'),
  )
    .argument('<id>')
    .action(
      onQueue<ScheduleFlags>(async (session, queue, { at, delay }, command) => {
        if ((at ?? delay) === undefined) command.error('error: --delay or --at says when the job is due')
        const client = await storageClient(session)
        const deliverAt = at === undefined ? undefined : new Date(at).toISOString()
        const body = { id: command.args[1]!, deliverAt, delayMs: delay }
        const answer = await inSchedule(queue, topic =>
          moveJob(request => client.exchange(request), topic, body),
        )
        session.print(answer, () => `job ${printable(body.id)} is due at ${timeText(answer.dueAt)}`)
      }),
    )
}
