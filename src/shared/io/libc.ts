import { createRequire } from 'node:module'

type Koffi = { load(library: null): { func(declaration: string): object } }

/** Returns a function of the C library. Null: this is no Linux with 64 bits, or it lacks that function or the optional package koffi. */
export function cFunction(declaration: string): object | null {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null
  try {
    return (createRequire(import.meta.url)('koffi') as Koffi).load(null).func(declaration)
  } catch {
    return null
  }
}
