import { useEffect, useRef, useState } from 'preact/hooks'
import { RequestFailed } from '../../../../shared/protocol/rest/client/request-failed.ts'
import type { ReadingLine, RecordLine } from '../../../../shared/protocol/rest/record-schemas.ts'
import { apiErrorOf } from '../../api/client.ts'
import type { Query } from '../../state/route.ts'
import { readLines } from './record-api.ts'

const LIST = { contentMax: 1_024, skipLeaderless: true }
const PAGE = { ...LIST, limit: 50, maxMs: 3_000 }
/** An eye follows no more than this, and the page stays quick at any rate. */
const SAMPLE = { ...LIST, live: true, perSecond: 50 }
const FOLLOWED_MAX = 100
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
}

const NOTHING: Found = { records: [], read: 0, progress: null, isBusy: true, error: null }

/** Reads records while the component is there. `round`: another value begins anew. */
export function useSearch(topic: string, wanted: Wanted, round: string): Found & { goOn(): void } {
  const [found, setFound] = useState(NOTHING)
  const goOn = useRef(() => {})
  const isPaused = useIsHidden() && wanted.isLive

  useEffect(() => {
    // A browser has few connections, and a tab that nobody sees must not keep one.
    if (isPaused) return
    const left = new AbortController()
    let now = NOTHING
    let timer: ReturnType<typeof setTimeout> | undefined
    const draw = (): void => {
      clearTimeout(timer)
      timer = undefined
      if (!left.signal.aborted) setFound(now)
    }
    const run = async (query: Query): Promise<void> => {
      const before = now.read
      now = { ...now, isBusy: true }
      draw()
      try {
        for await (const line of readLines(topic, { ...query, decode: true }, left.signal)) {
          now = {
            ...now,
            error: null,
            ...('state' in line
              ? { progress: line, read: before + line.read }
              : { records: added(now.records, line, wanted) }),
          }
          timer ??= setTimeout(draw, DRAW_MS)
        }
        if (now.progress?.state === 'reading') throw new RequestFailed('NO_ANSWER', 'the answer broke off')
        now = { ...now, isBusy: false }
        draw()
      } catch (error) {
        now = { ...now, isBusy: false, error: apiErrorOf(error) }
        draw()
        if (left.signal.aborted || now.error!.code === 'INVALID_REQUEST') return
        timer = setTimeout(begin, RETRY_MS)
      }
    }
    const begin = (): void => {
      now = { ...NOTHING, error: now.error }
      void run(queryOf(wanted))
    }
    goOn.current = () => void run({ ...queryOf(wanted), from: now.progress?.next })
    begin()
    return () => {
      left.abort()
      clearTimeout(timer)
    }
  }, [topic, JSON.stringify(wanted), round, isPaused])
  return { ...found, goOn: () => goOn.current() }
}

function added(records: readonly RecordLine[], record: RecordLine, { isLive }: Wanted): RecordLine[] {
  return isLive ? [record, ...records.slice(0, FOLLOWED_MAX - 1)] : [...records, record]
}

function queryOf({ from, isLive, ...narrowing }: Wanted): Query {
  // To find the newest that match may take as long as reading all.
  if (isLive) return { ...narrowing, ...SAMPLE, from: narrowing.filter || narrowing.where ? 'latest' : '-20' }
  return { ...narrowing, ...PAGE, from, newestFirst: from === '' }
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
