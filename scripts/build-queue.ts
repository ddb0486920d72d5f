// Runs before `npm start`, so that a script in the clone can import the libraries for jobs.

import { bundleBullMq, bundleQueue } from './bundle-libraries.ts'

await Promise.all([bundleQueue(), bundleBullMq()])
