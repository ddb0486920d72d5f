// The routes that the libraries call, and their neighbours. Callers import this file as a whole, so that a bundle can leave out the schemas.

export * from './routes/broker-list.ts'
export * from './routes/flows.ts'
export * from './routes/job-changes.ts'
export * from './routes/jobs.ts'
export * from './routes/keys.ts'
export * from './routes/queues.ts'
export * from './routes/records.ts'
export * from './routes/schedules.ts'
