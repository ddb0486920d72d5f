import { join } from 'node:path'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import type { LogState } from '../log-state.ts'
import type { Checkpoint } from './checkpoint.ts'
import { COPIES, DamagedCheckpoint, FORMAT, readCopy, TIERED_FORMAT } from './checkpoint.ts'
import { FORMAT_FILE, readFormat } from './format-file.ts'
import { withSame } from './list-changes.ts'
import type { CheckpointEnd, Section } from './sections.ts'
import { decodeSections } from './sections.ts'

/** Returns the newest checkpoint of a folder; null: none was written yet. Throws {@link UnreadableCheckpoint}. */
export async function readCheckpoint(disk: AsyncDisk, folder: string): Promise<Checkpoint | null> {
  const format = await readFormat(disk, folder)
  if (typeof format === 'object' && format !== null) return format

  let best: { readonly sections: readonly Section[]; readonly number: number } | null = null
  let found = 0
  let sound = 0
  for (const name of COPIES) {
    const file = await readCopy(disk, folder, name)
    if (file === null) continue
    const { sections, isSound } = decodeSections(file)
    found += 1
    sound += Number(isSound)
    const number = sections.length === 0 ? 0 : parse<CheckpointEnd>(sections.at(-1)!).number
    if (number > (best?.number ?? 0)) best = { sections, number }
  }
  // A crash spoils the end of one copy at most. If both are spoilt, a checkpoint that others rely on may be lost.
  if (sound > 0) return { ...joined(best!.sections), ...(format === TIERED_FORMAT && { hasTiers: true }) }
  if (found === 0 && format === null) return null
  if (found === 0 && format === 'damaged') throw new DamagedCheckpoint(join(folder, FORMAT_FILE), 'damaged')
  throw new DamagedCheckpoint(join(folder, COPIES[0]!), found === 0 ? 'missing' : 'damaged')
}

function joined(sections: readonly Section[]): Checkpoint {
  const logs = new Map<number, { state: LogState; readonly producers: Buffer[] }>()
  let producers: Buffer[] = []
  for (const section of sections) {
    if (section.kind === 'producers') producers.push(section.content)
    if (section.kind === 'end')
      for (const created of parse<CheckpointEnd>(section).deleted) logs.delete(created)
    if (section.kind !== 'log') continue
    const changes = parse<LogState>(section)
    const created = changes.created ?? changes.log
    const before = logs.get(created)
    producers = before?.producers ?? []
    logs.set(created, { state: withSame(changes, before?.state), producers })
  }
  const { deleted: _, ...head } = parse<CheckpointEnd>(sections.at(-1)!)
  return {
    ...head,
    format: FORMAT,
    logs: Array.from(logs.values(), ({ state, producers }) => ({ ...state, producers })),
  }
}

function parse<T>({ content }: Section): T {
  return JSON.parse(content.toString()) as T
}
