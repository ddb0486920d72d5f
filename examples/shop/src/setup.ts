// Creates the tables, the topic and the queues. Run it at each deployment: it adds what is missing, and gives the queues
// the settings of queues.ts, except limits that an operator has pinned.

import { readFileSync } from 'node:fs'
import { database } from './database.ts'
import { createQueues, dmq } from './queues.ts'

await database.query(readFileSync(new URL('schema.sql', import.meta.url), 'utf8'))
await createQueues()
await Promise.all([database.end(), dmq.close()])
