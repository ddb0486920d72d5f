import { type FormatCalls, Formats } from '../../../src/shared/schemas/formats.ts'

const formats = new Formats()

/** The work on schemas, without a thread. */
export const FORMATS: FormatCalls = {
  call: async (name, ...args) => (formats[name] as (...args: unknown[]) => never)(...args),
}
