import { configureGlobal } from 'fast-check'

// A property that names no seed gets this one, so that each run can be repeated.
configureGlobal({ seed: Number(process.env.SEED ?? 1) })

export * as default from 'fast-check'
