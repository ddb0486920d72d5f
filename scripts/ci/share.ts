// The gate runs a share of the second stage, so that a change which breaks one of those tests shows within a few commits.

import { keptSeconds } from '../test-times.ts'
import { filesOf, PARTS, type Part, suiteOf } from './parts.ts'

/** The kept seconds of the files of a share. Three run at a time, and the rest of five minutes goes to their installs. */
const SECONDS_MAX = 500
/** Of a file whose seconds are not kept yet. */
const SECONDS_UNKNOWN = 100

/** A share lies within one part, since the installs of all parts would take longer than its tests. */
export function shares(): Part[] {
  return PARTS.filter(({ stage }) => stage === 'shared').flatMap(part =>
    part.files === undefined
      ? part
      : slicesOf(filesOf(part)).map(files => ({
          ...part,
          files,
          command: `${suiteOf(part.name)} ${files.join(' ')}`,
        })),
  )
}

export function shareOf(commit: string): Part {
  const all = shares()
  return all[Number.parseInt(commit.slice(0, 8), 16) % all.length]!
}

function slicesOf(files: readonly string[]): string[][] {
  const kept = keptSeconds()
  const slices: { files: string[]; seconds: number }[] = []
  for (const file of files) {
    const seconds = kept[file] ?? SECONDS_UNKNOWN
    const slice = slices.find(one => one.seconds + seconds <= SECONDS_MAX)
    if (slice === undefined) slices.push({ files: [file], seconds })
    else {
      slice.files.push(file)
      slice.seconds += seconds
    }
  }
  return slices.map(slice => slice.files)
}
