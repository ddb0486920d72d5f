import { printable } from './printable.ts'

/** Returns a text as one word of a shell's command line. The word is {@link printable}, so it is still the same after it was printed. */
export function shellWord(text: string): string {
  if (/^[\w./:=@%+-]+$/.test(text)) return text
  // Within $'…' a shell reads the same escapes that a terminal is shown.
  if (printable(text) !== text) return `$'${printable(text.replace(/['\\]/g, '\\$&'))}'`
  return `'${text.replaceAll("'", `'\\''`)}'`
}
