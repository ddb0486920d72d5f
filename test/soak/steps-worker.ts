// A worker process of `long/steps.ts`. It writes down what it does in a file that outlasts its kill.

import { appendFileSync } from 'node:fs'
import { connect } from '../../packages/dmq-queue/src/index.ts'

const [urls, file] = process.argv.slice(2) as [string, string]
const note = (what: string, number: number): void => appendFileSync(file, `${what} ${number}\n`)

connect({ urls })
  .queue<number>('uploads')
  .work(
    async job => {
      const token = await job.step('work', () => {
        note('begun', job.value)
        return crypto.randomUUID()
      })
      note(`stored:${token}`, job.value)
      await job.sleep('cool-off', 100)
      const approval = await job.waitForSignal('approved')
      job.publish('documents', { key: job.key, value: { number: job.value, token, approval } })
    },
    { concurrency: 200, onError() {} },
  )
