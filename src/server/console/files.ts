import { readdir, readFile } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { PageFile, PageFiles } from '../../shared/http/console-page.ts'
import { PACKAGE_FOLDER } from '../version.ts'
import { bundleConsole } from './bundle.ts'

export const BUILT_CONSOLE = join(PACKAGE_FOLDER, 'dist', 'console')
const RUNS_SOURCES = import.meta.filename.endsWith('.ts')
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

/** Keeps the console in memory from its first request on. A node that runs from the sources bundles it again for each load of the page, so that edits show. */
export function consoleFiles(): PageFiles {
  let loaded: Promise<Map<string, PageFile>> | null = null
  return async name => {
    if (loaded === null || (RUNS_SOURCES && name === 'index.html')) loaded = load()
    try {
      return (await loaded).get(name)
    } catch (error) {
      loaded = null
      throw error
    }
  }
}

async function load(): Promise<Map<string, PageFile>> {
  const files = new Map<string, PageFile>()
  for (const [name, bytes] of RUNS_SOURCES ? await bundleConsole() : await built())
    files.set(name, { type: TYPES[extname(name)]!, bytes, gzipped: await promisify(gzip)(bytes) })
  return files
}

async function built(): Promise<[string, Uint8Array][]> {
  const names = await readdir(BUILT_CONSOLE)
  return Promise.all(names.map(async name => [name, await readFile(join(BUILT_CONSOLE, name))]))
}
