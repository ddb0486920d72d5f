// Takes the declarations that a package's entry points need from all that tsc has emitted.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'

/** The end of a relative import in a declaration, also of an `import()` in a type. */
const RELATIVE = /(from |import |import\()(['"])(\.[^'"]*)\.ts\2/g
const OF_QUEUE = '/dmq-queue/src/index'
/** `import` and `require` each have types of their own. */
const FORMS = { '.d.ts': '.js', '.d.cts': '.cjs' }

/** Copies the declarations of `entries` from the folder `emitted` to `folder`, with all that they import. */
export function writeDeclarations(emitted: string, entries: readonly string[], folder: string): void {
  const names = new Set(entries)
  for (const name of names) {
    if (name.startsWith('..'))
      throw new Error(`the types of ${folder} import ${name}, which is outside of that package`)
    const text = readFileSync(join(emitted, `${name}.d.ts`), 'utf8')
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    for (const [suffix, extension] of Object.entries(FORMS)) {
      const linked = text.replaceAll(RELATIVE, (_, keyword: string, _quote, path: string) => {
        if (path.endsWith(OF_QUEUE)) return `${keyword}'dmq-queue'`
        names.add(posix.join(posix.dirname(name), path))
        return `${keyword}'${path}${extension}'`
      })
      writeFileSync(join(folder, `${name}${suffix}`), linked)
    }
  }
}
