// Packages whose code lies inside `dist/`. They are not installed with DMQ, so neither their licences nor npm's audit would cover them.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const root = dirname(import.meta.dirname)
/** The console has a bundle of its own. `dmq/testing` has no package that the program lacks. */
const OF_CONSOLE = ['node_modules/preact']

/** Returns the folders of the packages that these files of the program's bundle come from, as the lock file names them. */
export function bundledPackages(inputs: readonly string[]): string[] {
  const folders = inputs.flatMap(path => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [])
  return [...new Set([...folders, ...OF_CONSOLE])].sort()
}

/** Returns the name, the version and the licence of each package, with the texts of its LICENSE and NOTICE files. */
export function licencesOf(folders: readonly string[]): string {
  const each = folders.map(folder => {
    const read = (name: string): string => readFileSync(join(root, folder, name), 'utf8').trim()
    const { name, version, license } = JSON.parse(read('package.json'))
    const texts = readdirSync(join(root, folder), { withFileTypes: true })
      .filter(file => file.isFile() && /^(licen[cs]e|notice|copying|copyright)/i.test(file.name))
      .map(file => read(file.name))
    if (texts.length === 0) texts.push(...keptTextsOf(name, license))
    return [`${name} ${version}${typeof license === 'string' ? ` (${license})` : ''}`, ...texts].join('\n\n')
  })
  return `${['The files in this folder contain code of the following packages.', ...each].join(`\n\n${'-'.repeat(80)}\n\n`)}\n`
}

/** Returns them as a CycloneDX document, for the scanners of users. It has no time and no serial number, so each build gives the same bytes. */
export function billOfMaterials(
  folders: readonly string[],
): Record<string, unknown> & { readonly components: { readonly name: string }[] } {
  const componentOf = (folder: string, type: 'application' | 'library') => {
    const { name, version, license } = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
    return {
      type,
      name,
      version,
      ...(typeof license === 'string' && { licenses: [{ expression: license }] }),
    }
  }
  // One version may lie in several folders.
  const byUrl = new Map(
    folders.map(folder => {
      const component = componentOf(folder, 'library')
      const purl = `pkg:npm/${component.name.replace('@', '%40')}@${component.version}`
      return [purl, { ...component, purl }]
    }),
  )
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    // It has no package URL: `dmq` on npm is somebody else's.
    metadata: { component: componentOf('.', 'application') },
    components: [...byUrl.values()],
  }
}

/** For a package that ships no such file. Ours is the plain Apache licence, which names no owner. */
function keptTextsOf(name: string, license: unknown): string[] {
  const kept = `scripts/licences/${name.replace('/', '+')}.txt`
  const own = license === 'Apache-2.0' ? [] : [kept]
  if (own.some(file => !existsSync(join(root, file))))
    throw new Error(
      `${name} is bundled, and ships no text of its licence (${license}). Put that text into ${kept}`,
    )
  const files = [...own, ...(String(license).includes('Apache-2.0') ? ['LICENSE'] : [])]
  return files.map(file => readFileSync(join(root, file), 'utf8').trim())
}
