import { runBatch } from './runner/batch.ts'
import { HELP, readOptions } from './runner/options.ts'

/** Runs the simulator: one seed with its trace, or a batch of them on several processes. */
const options = readOptions(process.argv.slice(2))
if ('wrong' in options) {
  process.stderr.write(`simulate: ${options.wrong}\n`)
  process.exitCode = 2
} else if (options.help) process.stdout.write(HELP)
else if (options.trace || options.seeds === 1) {
  // It loads all of the product, which takes seconds, and which a batch leaves to its workers.
  const { replay } = await import('./runner/replay.ts')
  process.exitCode = await replay(options)
} else process.exitCode = await runBatch(options)
