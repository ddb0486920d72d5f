import type { Level, SchemaVersion } from '../../shared/protocol/rest/registry-schemas.ts'
import type { FormatCalls } from '../../shared/schemas/formats.ts'
import type { SchemaSource } from '../../shared/schemas/schema.ts'
import type { Subjects } from './subjects.ts'

const NEW = 'the new schema'

/**
 * Returns why a schema may not follow these versions, of which the oldest comes first. A level that is not transitive looks at the
 * last one only. The faults are those with the newest version that has any.
 */
export async function incompatibilities(
  source: SchemaSource,
  earlier: readonly SchemaVersion[],
  level: Level,
  { subjects, formats }: { readonly subjects: Subjects; readonly formats: FormatCalls },
): Promise<string[]> {
  if (level === 'NONE') return []
  for (const version of (level.endsWith('_TRANSITIVE') ? earlier : earlier.slice(-1)).toReversed()) {
    const old = subjects.sourceOf(version)
    const name = `version ${version.version}`
    const faults = [
      ...(level.startsWith('FORWARD')
        ? []
        : await formats.call('incompatibilities', source, old, { reader: NEW, writer: name })),
      ...(level.startsWith('BACKWARD')
        ? []
        : await formats.call('incompatibilities', old, source, { reader: name, writer: NEW })),
    ]
    if (faults.length > 0) return faults
  }
  return []
}
