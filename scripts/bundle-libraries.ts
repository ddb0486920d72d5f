// Bundles `dmq-queue` and `dmq-bullmq` for `import` and `require`. Each gets what it uses of `dmq-wire`, which is not published.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { leanRoutes } from '../src/server/console/lean-routes.ts'
import { COMMON, COMMONJS } from './bundle.ts'

const root = join(import.meta.dirname, '..')

/** The queue library is a package of its own, and the server's export `dmq/queue`. */
export const QUEUE_FOLDERS = [join(root, 'packages/dmq-queue/dist'), join(root, 'dist/queue')]
export const BULLMQ_FOLDER = join(root, 'packages/dmq-bullmq/dist')

/** Imports that stay imports, since what they name has a file of its own in a package. `*` stands for its extension. */
type Externals = readonly (readonly [inSources: RegExp, inPackage: string])[]

/** Resolves with the sources that it is made of. */
export async function bundleQueue(folders = QUEUE_FOLDERS): Promise<string[]> {
  // All code lies in one file, so that an application and `dmq-bullmq` share one copy.
  const inputs = await Promise.all([
    bundleFile('dmq-queue/src/internal', folders, []),
    bundleFile('dmq-queue/src/index', folders, [[/^\.\//, './internal*']]),
  ])
  return inputs.flat()
}

/** Resolves with the sources that it is made of. */
export async function bundleBullMq(folder = BULLMQ_FOLDER): Promise<string[]> {
  const bundle = (name: string, ...own: Externals): Promise<string[]> =>
    bundleFile(
      `dmq-bullmq/src/${name}`,
      [folder],
      [[/\/dmq-queue\/src\/internal\.ts$/, 'dmq-queue/internal'], [/^bullmq$/, 'bullmq'], ...own],
    )
  const [inputs] = await Promise.all([
    bundle('index'),
    bundle('register', [/^\.\/register\/hooks\.ts$/, './hooks*']),
    bundle('register/hooks', [/^\.\.\/index\.ts$/, './index*']),
  ])
  return inputs
}

async function bundleFile(name: string, folders: readonly string[], externals: Externals): Promise<string[]> {
  const optionsFor = (extension: string) => ({
    ...COMMON,
    write: false as const,
    target: 'node26',
    outdir: folders[0]!,
    entryPoints: [join(root, 'packages', `${name}.ts`)],
    plugins: [keptImports(externals, extension), leanRoutes(/\/packages\/dmq-(queue|bullmq)\//)],
  })
  // Only `register` asks where it lies. Bundlers of applications would stumble over that line in the other files.
  const commonJs = name.includes('register') ? COMMONJS : { outExtension: COMMONJS.outExtension }
  const results = await Promise.all([
    build({ ...optionsFor('.js'), format: 'esm' }),
    build({ ...optionsFor('.cjs'), ...commonJs, format: 'cjs' }),
  ])
  for (const folder of folders) {
    mkdirSync(folder, { recursive: true })
    for (const { path, text } of results.flatMap(({ outputFiles }) => outputFiles)) {
      const file = join(folder, basename(path))
      // `npm start` builds it too, perhaps while another command packs it.
      if (!existsSync(file) || readFileSync(file, 'utf8') !== text) writeFileSync(file, text)
    }
  }
  return Object.keys(results[0].metafile.inputs)
}

function keptImports(externals: Externals, extension: string): Plugin {
  return {
    name: 'kept-imports',
    setup({ onResolve }) {
      for (const [filter, path] of externals)
        onResolve({ filter }, () => ({ path: path.replace('*', extension), external: true }))
    },
  }
}
