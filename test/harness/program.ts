import { join } from 'node:path'

export const root = join(import.meta.dirname, '..', '..')
export const main = join(root, 'bin', 'dmq.mjs')
export const CLUSTER_KEY = 'a-key-for-tests-and-nothing-else'
