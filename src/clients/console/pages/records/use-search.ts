import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ReadingLine, RecordLine } from 'dmq-wire/rest/record-schemas'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ReadPosition } from '../../../../shared/protocol/rest/client/read-position.ts'
import { apiErrorOf } from '../../api/client.ts'
import { now } from '../../api/feed.ts'
import type { Query } from '../../state/route.ts'
import { readLines } from './record-api.ts'

const LIST = { contentMax: 1_024, skipLeaderless: true }
const PAGE = { ...LIST, limit: 50, maxMs: 3_000 }
/** An eye follows no more than this, and the page stays quick at any rate. */
const SAMPLE = { ...LIST, live: true, perSecond: 50 }
export const FOLLOWED_MAX = 100
const DRAW_MS = 200
const RETRY_MS = 2_000

/** `from` empty: the newest first. */
export type Wanted = {
  readonly from: string
  readonly partition: string
  readonly filter: string
  readonly where: string
  readonly isLive: boolean
}

export type Found = {
  readonly records: readonly RecordLine[]
  /** Records that were looked at, in all parts of the search. */
  readonly read: number
  readonly progress: ReadingLine | null
  readonly isBusy: boolean
  readonly error: RequestFailed | null
  /** Records that a sample has left out. */
  readonly leftOut: number
  /** Offsets that were deleted before it came to them. */
  readonly deleted?: number
  /** The first record that might match, and could not be decoded. */
  readonly undecoded?: string | undefined
  /** When it could last not go on from where it was. */
  readonly gapAt?: number | undefined
}

const NOTHING: Found = { records: [], read: 0, progress: null, isBusy: true, error: null, leftOut: 0 }

/** What outlasts one request. `next`: where a search goes on. `position`: where a live one does. */
type Kept = { found: Found; next?: string | undefined; position: ReadPosition }

/** Reads records while the component is there. With another `round` it begins again, and so does a search when the `layout` of its topic changes. */
export function useSearch(
  topic: string,
  wanted: Wanted,
  round: number,
  layout: string,
): Found & { goOn(): void } {
  const [found, setFound] = useState(NOTHING)
  const goOn = useRef(() => {})
  const isPaused = useIsHidden() && wanted.isLive
  const kept = useMemo(
    (): Kept => ({ found: NOTHING, position: new ReadPosition() }),
    [topic, JSON.stringify(wanted), round, wanted.isLive || layout],
  )

  useEffect(() => {
    // A browser has few connections, and a tab that nobody sees must not keep one.
    if (isPaused) return
    const left = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    const draw = (): void => {
      clearTimeout(timer)
      timer = undefined
      if (!left.signal.aborted) setFound(kept.found)
    }
    const run = async (): Promise<void> => {
      const query = wanted.isLive ? liveQueryOf(wanted, kept) : pageQueryOf(wanted, kept)
      const before = kept.found
      kept.found = { ...before, isBusy: true }
      draw()
      try {
        for await (const line of readLines(topic, { ...query, decode: true }, left.signal)) {
          if (left.signal.aborted) return
          if (wanted.isLive && !kept.position.note(line)) throw madeAgain(kept)
          kept.found = withLine(kept.found, line, before, wanted)
          timer ??= setTimeout(draw, DRAW_MS)
        }
        if (kept.found.progress?.state === 'reading')
          throw new RequestFailed('NO_ANSWER', 'the answer broke off')
        kept.next = kept.found.progress?.next
        kept.found = { ...kept.found, isBusy: false }
        draw()
      } catch (thrown) {
        if (left.signal.aborted) return
        const error = apiErrorOf(thrown)
        // A page is read again from its beginning.
        kept.found = { ...(wanted.isLive ? kept.found : before), isBusy: false, error }
        draw()
        if (error.code !== 'INVALID_REQUEST') timer = setTimeout(run, RETRY_MS)
      }
    }
    goOn.current = () => void run()
    void run()
    return () => {
      left.abort()
      clearTimeout(timer)
    }
  }, [kept, layout, isPaused])
  return { ...found, goOn: () => goOn.current() }
}

/** `before`: as it was when this request began. */
function withLine(found: Found, line: RecordLine | ReadingLine, before: Found, wanted: Wanted): Found {
  if ('offset' in line) return { ...found, error: null, records: added(found.records, line, wanted) }
  return {
    ...found,
    error: null,
    progress: line,
    read: before.read + line.read,
    leftOut: before.leftOut + (line.leftOut ?? 0),
    deleted: (before.deleted ?? 0) + (line.deleted ?? 0),
    undecoded: found.undecoded ?? line.undecoded,
  }
}

function madeAgain(kept: Kept): RequestFailed {
  kept.position = new ReadPosition()
  kept.found = { ...kept.found, records: [], gapAt: now.value }
  return new RequestFailed('UNKNOWN_TOPIC_ID', 'the topic was deleted, and made again')
}

function added(records: readonly RecordLine[], record: RecordLine, { isLive }: Wanted): RecordLine[] {
  return isLive ? [record, ...records.slice(0, FOLLOWED_MAX - 1)] : [...records, record]
}

function pageQueryOf({ from, isLive: _, ...narrowing }: Wanted, { next }: Kept): Query {
  return { ...narrowing, ...PAGE, from: next ?? from, newestFirst: from === '' }
}

/** It goes on where it was. If it has never known that for a partition, it notes a gap. */
function liveQueryOf({ from: _, isLive: __, ...narrowing }: Wanted, kept: Kept): Query {
  const { from, isOfAll } = kept.position
  if (from !== undefined && (isOfAll || narrowing.partition !== ''))
    return { ...narrowing, ...SAMPLE, skipLeaderless: false, from }
  if (from !== undefined) {
    kept.position = new ReadPosition()
    kept.found = { ...kept.found, gapAt: now.value }
  }
  // To find the newest that match may take as long as reading all.
  const isFirst = kept.found.records.length === 0 && !narrowing.filter && !narrowing.where
  return { ...narrowing, ...SAMPLE, from: isFirst ? '-20' : 'latest' }
}

function useIsHidden(): boolean {
  const [isHidden, setHidden] = useState(document.hidden)
  useEffect(() => {
    const look = (): void => setHidden(document.hidden)
    document.addEventListener('visibilitychange', look)
    return () => document.removeEventListener('visibilitychange', look)
  }, [])
  return isHidden
}
