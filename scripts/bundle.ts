import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type BuildOptions, build, type Plugin } from 'esbuild'
import { bundleConsole } from '../src/server/console/bundle.ts'
import { BUILT_CONSOLE } from '../src/server/console/files.ts'
import { leanRoutes } from '../src/server/console/lean-routes.ts'

const root = join(import.meta.dirname, '..')
const source = (path: string): string => join(root, 'src', `${path}.ts`)

/** Native binaries, which cannot lie in a bundle. */
export const NATIVE = ['@node-rs/crc32', 'koffi', 'lz4-napi', 'snappy']

export const COMMON = {
  bundle: true,
  platform: 'node',
  logLevel: 'warning',
  absWorkingDir: root,
  metafile: true,
  // A map gives a stack trace the lines of the release's sources. With their text it would be four times as large.
  sourcesContent: false,
  // Only a node that runs from the sources loads esbuild.
  external: [...NATIVE, 'esbuild'],
} satisfies BuildOptions

/** Gives ES modules a `require`, which bundled packages in CommonJS call. */
const REQUIRE =
  "import { createRequire as createRequireHere } from 'node:module'; const require = createRequireHere(import.meta.url);"

/**
 * Loads Node's own modules with `require`. When an ES module imports `node:http`, Node reads all of its exports, and has to load `fetch` and `WebSocket` for
 * that: a third of the time that a command takes.
 */
const REQUIRED_BUILTINS: Plugin = {
  name: 'required-builtins',
  setup({ onResolve, onLoad }) {
    // A dynamic import of the wrapper would have no named exports.
    onResolve({ filter: /^node:/ }, ({ path, namespace, kind }) =>
      namespace === 'builtin' || kind === 'dynamic-import'
        ? { path, external: true }
        : { path, namespace: 'builtin' },
    )
    onLoad({ filter: /.*/, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = require('${path}')`,
    }))
  },
}

/**
 * Bundles the program `dmq` into `dist/node`: a command then loads a few files instead of a thousand, and starts in less than half the time. The files lie as
 * deep as those of `src/`, because some of them find the rest of the package by a relative path. Resolves with the files that it is made of.
 */
export async function bundleProgram(
  options: Pick<BuildOptions, 'write' | 'sourcemap'> = {},
): Promise<string[]> {
  const { metafile } = await build({
    ...options,
    ...COMMON,
    format: 'esm',
    splitting: true,
    target: 'node26',
    banner: { js: REQUIRE },
    plugins: [REQUIRED_BUILTINS, leanRoutes(/\/src\/(clients\/(cli|copy)|server\/up)\//)],
    outdir: join(root, 'dist', 'node'),
    entryPoints: {
      main: source('main'),
      // For tests, which run commands in a thread. It shares all its code with `main`.
      program: source('program'),
      'heap-flags': source('server/heap-flags'),
      'yaml-parser': source('server/options/yaml-parser'),
      // Threads of their own. The files that start them look for them in their own folder.
      'sqlite-worker': source('shared/io/sqlite-worker'),
      'rewriter-thread': source('server/storage/rewriter-thread'),
      'bucket-thread': source('server/storage/bucket-thread'),
      'formats-thread': source('storage-node/registry/formats-thread'),
    },
  })
  return Object.keys(metafile.inputs)
}

/** Settings for CommonJS, where `import.meta` has other names. */
export const COMMONJS = {
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
  define: {
    'import.meta.dirname': '__dirname',
    'import.meta.filename': '__filename',
    'import.meta.url': '__url',
  },
  banner: { js: "const __url = require('node:url').pathToFileURL(__filename).href;" },
} satisfies BuildOptions

/** Bundles `dmq/testing` into `dist/testing`, for `import` and `require`, and the thread in which its clusters run. */
export async function bundleTesting(options: Pick<BuildOptions, 'sourcemap'> = {}): Promise<void> {
  const outdir = join(root, 'dist', 'testing')
  const common = { ...COMMON, ...options, outdir, target: 'node26' }
  const sources = (...names: string[]): string[] => names.map(name => source(`testing/${name}`))
  const doors = sources('index', 'global')
  await build({ ...common, format: 'esm', entryPoints: doors })

  // Node prints the line that has thrown an error. So these files have lines of a readable length.
  await build({ ...common, ...COMMONJS, entryPoints: doors })
  // Small files load faster: a cluster starts 15 ms earlier. Names stay, so that stacks are readable.
  const small = { minifySyntax: true, minifyWhitespace: true }
  await build({ ...common, ...COMMONJS, ...small, entryPoints: sources('worker', 'serve') })
  await build({
    ...common,
    ...COMMONJS,
    ...small,
    entryPoints: [source('storage-node/registry/formats-thread')],
  })
  // The threads are the same for `import` and `require`.
  for (const name of ['worker', 'formats-thread'])
    writeFileSync(join(outdir, `${name}.js`), `import './${name}.cjs'\n`)
}

/** Bundles the console into `dist/console`, from where nodes serve it. */
export async function writeConsole(): Promise<void> {
  const files = await bundleConsole()
  rmSync(BUILT_CONSOLE, { recursive: true, force: true })
  mkdirSync(BUILT_CONSOLE, { recursive: true })
  for (const [name, bytes] of files) writeFileSync(join(BUILT_CONSOLE, name), bytes)
}
