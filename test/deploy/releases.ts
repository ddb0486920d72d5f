import { cpSync, existsSync, globSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { unpack } from '../harness/old-release.ts'
import { root } from '../harness/program.ts'
import { CACHE } from './machines.ts'
import { Page } from './page.ts'
import { output } from './tools.ts'

/** A release of DMQ, installed for machines. */
export type Release = {
  readonly deployPage: Page
  /** The path of its package. */
  readonly file: string
  /** A machine that boots with these has it installed. */
  readonly layers: readonly string[]
}

/** The layer with npm's cache. Machines reach no registry, so they install from what an install out here has fetched. */
const NPM_LAYER = join(CACHE, 'npm')

/** Installs the working tree below `folder`. */
export function thisRelease(folder: string): Release {
  mkdirSync(join(folder, 'root'), { recursive: true })
  // The test runner has built it, and other tests use that build now.
  output('npm', ['pack', '--ignore-scripts', '--pack-destination', join(folder, 'root')], { cwd: root })
  return install(folder, new Page('deploy'))
}

/** Installs an older release below `folder`. Its package is built once. */
export function olderRelease(folder: string, commit: string): Release {
  const kept = join(CACHE, commit)
  if (!existsSync(kept)) {
    const sources = unpack(commit)
    if (sources === null) throw new Error(`this clone has no commit ${commit}: git fetch --unshallow`)
    mkdirSync(`${kept}.partial`, { recursive: true })
    output('npm', ['pack', '--pack-destination', `${kept}.partial`], { cwd: sources })
    renameSync(`${kept}.partial`, kept)
    rmSync(sources, { recursive: true })
  }
  cpSync(kept, join(folder, 'root'), { recursive: true })
  return install(folder, new Page('deploy', commit))
}

function install(folder: string, deployPage: Page): Release {
  const home = join(folder, 'root')
  const env = {
    ...process.env,
    npm_config_prefix: join(folder, 'usr/local'),
    npm_config_cache: join(NPM_LAYER, 'root/.npm'),
    npm_config_ignore_scripts: 'true',
    npm_config_prefer_offline: 'true',
  }
  output('sh', ['-ec', deployPage.blocks('Install', 'install').install], { cwd: home, env })
  // The cache knows a package by the address of its registry.
  const registry = output('npm', ['config', 'get', 'registry']).trim()
  writeFileSync(join(home, '.npmrc'), `prefix=/usr/local\nregistry=${registry}\noffline=true\n`)
  return { deployPage, file: globSync(join(home, '*.tgz'))[0]!, layers: [folder, NPM_LAYER] }
}
