import { turns } from '../world/steps.ts'
import { runTask, type Task } from './task.ts'

/** Runs the seeds that come as messages, one after the other; ends when nobody listens any more. */
process.on('message', async (task: Task) => {
  // The process that asked may have gone meanwhile.
  process.send!(await runTask(task, null), () => {})
})
// Without these messages, the run is taken to hang.
turns.on('turn', () => process.send!('turn', () => {}))
// A Ctrl-C reaches this process too; the run under way ends first.
process.on('SIGINT', () => {})
