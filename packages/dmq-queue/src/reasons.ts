import { textOf } from './errors.ts'

/** The cluster keeps no more of a reason. */
const REASON_LENGTH = 1_024
const FRAMES = { count: 3, length: 450 }
const CAUSES_MAX = 4

/** Returns what an error and its causes say. */
export function messageOf(thrown: unknown): string {
  // "fetch failed" says nothing without its cause.
  const texts = withCauses(thrown).map(textOf)
  return texts.reduce((all, text) => (all.includes(text) ? all : `${all}: ${text}`)).slice(0, REASON_LENGTH)
}

/** Returns one line for whoever is on call: the error with its name, its causes, and where it was thrown. */
export function reasonOf(thrown: unknown): string {
  const errors = withCauses(thrown)
  const frames = errors.map(framesOf).find(text => text !== '') ?? ''
  return `${errors
    .map(headOf)
    .join('; caused by ')
    .slice(0, REASON_LENGTH - frames.length)}${frames}`
}

function withCauses(thrown: unknown): unknown[] {
  const all = [thrown]
  for (const error of all) {
    const errors = fieldOf(error, 'errors')
    for (const cause of [fieldOf(error, 'cause'), ...(Array.isArray(errors) ? errors : [])])
      if (cause !== undefined && all.length <= CAUSES_MAX && !all.includes(cause)) all.push(cause)
  }
  return all
}

function headOf(error: unknown): string {
  const [name, message, code] = ['name', 'message', 'code'].map(field => fieldOf(error, field))
  if (typeof name !== 'string' || typeof message !== 'string') return textOf(error)
  const head = message === '' ? name : `${name}: ${message}`
  return typeof code === 'string' && !head.includes(code) ? `${head} (${code})` : head
}

function framesOf(error: unknown): string {
  const stack = fieldOf(error, 'stack')
  if (typeof stack !== 'string') return ''
  // A message may quote the stack of another process.
  const lines = stack.replace(textOf(error), '').split('\n')
  const frames = lines.filter(line => /^\s+at /.test(line)).map(line => line.trim())
  const own = frames.findIndex(frame => /\bAttempt\.run\b/.test(frame))
  const first = (own === -1 ? frames : frames.slice(0, own))
    .filter(frame => !/[( ]node:|\(<anonymous>\)$/.test(frame))
    .slice(0, FRAMES.count)
  return first.length === 0 ? '' : `; ${first.join(', ')}`.slice(0, FRAMES.length)
}

/** Handlers may throw anything, even what throws when it is read. */
function fieldOf(thrown: unknown, name: string): unknown {
  try {
    return (thrown as Record<string, unknown> | null | undefined)?.[name]
  } catch {
    return undefined
  }
}
