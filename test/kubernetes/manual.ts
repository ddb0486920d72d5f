import { Page } from '../deploy/page.ts'
import { IMAGE } from './archives.ts'

const page = new Page('containers')

/** Returns the blocks of commands under a heading of the page on containers, with the image of the tests. */
export function commandsUnder(heading: string): string[] {
  return page.under(heading).map(block => block.replaceAll(/registry\.example\.org\/dmq:[\d.]+/g, IMAGE))
}
