// `dmq-bullmq/register`: every queue of BullMQ in this process, and in its sandboxes, keeps its jobs in DMQ.

// First, and a file of its own in the package: it must see whether BullMQ was loaded before the next line loads it.
import './register/hooks.ts'
import * as bullmq from 'bullmq'
import { serveImported } from './register/hooks.ts'

// Bundlers and jest load modules past Node's loader, and may choose BullMQ's build for ES modules.
serveImported(bullmq)
