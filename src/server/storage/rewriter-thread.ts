import { answerCalls } from '../../io/thread.ts'
import { RecordRewriter } from '../../records/compaction/rewriter.ts'

answerCalls(new RecordRewriter())
