// Writes more to its log than anybody reads, and says so. Writes one more line when the reader has caught up.
import { createLogger } from '../../../src/server/log/logger.ts'

const log = createLogger({ node: 'metadata-1', level: 'info', format: process.argv[2]! })
const bytes = 'x'.repeat(10_000)
for (let i = 0; i < 500; i++) log('info', 'broker.online', `${i} ${bytes}`)
process.stdout.once('drain', () => log('info', 'broker.offline', 'the last line'))
process.stderr.write('written')
