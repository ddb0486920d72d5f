import { join } from 'node:path'
import { testTranscripts } from '../../transcripts.ts'
import { runScript } from './golden.ts'

/**
 * Transcripts of the rules: each script of `golden/` describes a scenario, and shows the effect of every message. Safety
 * is checked on the way. After an intended change, read the difference, then write the new transcripts:
 *
 *     UPDATE=1 node --test test/unit/metadata-node/raft/golden.test.ts
 */
testTranscripts(join(import.meta.dirname, 'golden'), runScript)
