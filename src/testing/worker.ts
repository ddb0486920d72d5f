import modules, { createRequire } from 'node:module'
import { extname } from 'node:path'
import { parentPort } from 'node:worker_threads'

// Loading takes most of the first start. The cache has only what is loaded after this, so that part is in a file of its own.
// Deno has no such cache.
const { enableCompileCache = () => {}, flushCompileCache = () => {} } = modules
enableCompileCache()

const require = createRequire(import.meta.url)
const { serve } = require(`./serve${extname(import.meta.filename)}`) as typeof import('./serve.ts')
serve(parentPort!, flushCompileCache)
