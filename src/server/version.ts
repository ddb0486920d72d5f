import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The folder with package.json. This file lies as deep below it as the files of the bundles do. */
export const PACKAGE_FOLDER = join(import.meta.dirname, '..', '..')

/** The release, as package.json names it. The file lies two folders up from here, in sources and in the build. */
export const VERSION = (
  JSON.parse(readFileSync(join(PACKAGE_FOLDER, 'package.json'), 'utf8')) as {
    version: string
  }
).version
