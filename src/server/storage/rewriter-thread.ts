import { answerCalls } from '../../shared/io/thread.ts'
import { RecordRewriter } from '../../storage-node/records/compaction/rewriter.ts'

answerCalls(new RecordRewriter())
