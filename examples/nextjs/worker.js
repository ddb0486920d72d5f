import { Worker } from 'bullmq'

const worker = new Worker('emails', async job => console.log(`${job.name} sent to ${job.data.to}`), {
  connection: {},
})
worker.on('error', error => console.error(error))
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => worker.close())
