import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { PACKAGE_FOLDER } from '../version.ts'
import { leanRoutes } from './lean-routes.ts'

export const CONSOLE_SOURCES = join(PACKAGE_FOLDER, 'src', 'clients', 'console')

/** Returns the files of the console, by name. It needs the sources and esbuild, which only a clone has. */
export async function bundleConsole(): Promise<Map<string, Uint8Array>> {
  const { build } = await import('esbuild')
  const { outputFiles } = await build({
    entryPoints: ['main.tsx', 'style/main.css', 'icon.svg'].map(name => join(CONSOLE_SOURCES, name)),
    entryNames: '[name]-[hash]',
    loader: { '.svg': 'copy' },
    outdir: CONSOLE_SOURCES,
    write: false,
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome123', 'firefox128', 'safari18'],
    plugins: [leanRoutes(/\/src\/clients\/console\//)],
    logLevel: 'silent',
  })
  const files = new Map(outputFiles.map(({ path, contents }) => [basename(path), contents]))
  const page = readFileSync(join(CONSOLE_SOURCES, 'index.html'), 'utf8').replaceAll(
    /"(?:main|icon)(\.\w+)"/g,
    (_, ending: string) => `"${[...files.keys()].find(name => name.endsWith(ending))}"`,
  )
  return files.set('index.html', Buffer.from(page))
}
