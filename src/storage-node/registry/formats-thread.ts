import { answerCalls } from '../../shared/io/thread.ts'
import { Formats } from '../../shared/schemas/formats.ts'

answerCalls(Object.assign(new Formats(), { loaded: () => {} }))
