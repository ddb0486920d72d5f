import { commandLine } from 'dmq-wire/base/command-line'

/** Advice that knows which of its parts are commands, so that the console can set them as code. No name of a user can pose as one. */
export class Advice {
  readonly remedy: string
  readonly commands: readonly string[]

  constructor(remedy: string, commands: readonly string[]) {
    this.remedy = remedy
    this.commands = commands
  }

  toString(): string {
    return this.remedy
  }
}

export function dmq(...words: Parameters<typeof commandLine>): Advice {
  const line = commandLine(...words)
  return new Advice(line, [line])
}

export function advice(
  texts: TemplateStringsArray,
  ...parts: readonly (Advice | string | number | undefined)[]
): Advice {
  return new Advice(
    String.raw({ raw: texts }, ...parts),
    parts.flatMap(part => (part instanceof Advice ? part.commands : [])),
  )
}
