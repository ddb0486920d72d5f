import { join } from 'node:path'
import { testTranscripts } from '../../transcripts.ts'
import { runScript } from './golden.ts'

/**
 * Transcripts of the rules of groups: each script of `golden/` describes a scenario, and shows what every member hears. After an intended
 * change, read the difference, then write the new transcripts:
 *
 *     UPDATE=1 node --test test/unit/storage-node/groups/golden.test.ts
 */
testTranscripts(join(import.meta.dirname, 'golden'), runScript)
