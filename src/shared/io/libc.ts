import { createRequire } from 'node:module'

type Fields = Readonly<Record<string, string>>
type Koffi = {
  load(library: null): { func(declaration: string): object }
  struct(name: string, fields: Fields): unknown
}

/** Returns a function of the C library. Null: this is no Linux with 64 bits, or it lacks that function or the optional package koffi. */
export function cFunction(
  declaration: string,
  structs: Readonly<Record<string, Fields>> = {},
): object | null {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null
  try {
    const koffi: Koffi = createRequire(import.meta.url)('koffi')
    for (const [name, fields] of Object.entries(structs)) koffi.struct(name, fields)
    return koffi.load(null).func(declaration)
  } catch {
    return null
  }
}
