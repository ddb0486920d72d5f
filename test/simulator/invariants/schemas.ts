import type { SchemaVersion } from '../../../src/shared/protocol/rest/registry-schemas.ts'
import type { Subjects } from '../../../src/storage-node/registry/subjects.ts'
import { violated } from './violation.ts'

/** Holds what the registries of all nodes say against what any of them has answered before. */
export class SchemaInvariants {
  readonly #texts = new Map<number, string>()
  /** In the order of their answers. */
  readonly #kept: SchemaVersion[] = []
  readonly #removed: string[] = []

  /** `isKept`: nobody deletes its subject. */
  registered(version: SchemaVersion, isKept: boolean): void {
    this.#seen(version)
    if (isKept) this.#kept.push(version)
  }

  removed(subject: string): void {
    this.#removed.push(subject)
  }

  /** Called when a read begins. Returns the check of its result. */
  reads(brokerId: number): (subjects: Subjects) => void {
    const [kept, removed] = [[...this.#kept], [...this.#removed]]
    return subjects => {
      for (const name of subjects.names(true))
        for (const version of subjects.versions(name, true)) this.#seen(version)
      const lost = kept.find(version => subjects.at(version)?.id !== version.id)
      if (lost !== undefined)
        violated(
          'S2',
          `broker ${brokerId} lacks version ${lost.version} of ${lost.subject} with the id ${lost.id}`,
        )
      const back = removed.find(subject => subjects.versions(subject, true).length > 0)
      if (back !== undefined) violated('S3', `broker ${brokerId} has ${back}, which was deleted permanently`)
    }
  }

  #seen({ id, schema }: SchemaVersion): void {
    const known = this.#texts.get(id) ?? schema
    if (known !== schema) violated('S1', `the id ${id} is that of ${known}, and of ${schema}`)
    this.#texts.set(id, schema)
  }
}
