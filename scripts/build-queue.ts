// Runs before `npm start`, so that a script in the clone can import the queue library.

import { bundleQueue } from './bundle.ts'

await bundleQueue()
