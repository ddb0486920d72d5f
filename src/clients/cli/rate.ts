import { counted } from 'dmq-wire/base/counted'

const TELL_MS = 1_000
const ERASE = '\r\u001b[K'

type Screen = { readonly isTTY?: boolean; write(text: string): unknown }

/** Shows the number of records so far, in one line that is updated each second. Prints nothing if stderr is not a terminal. */
export class Rate {
  readonly #screen: Screen
  readonly #timer: NodeJS.Timeout | undefined
  #total = 0
  #before = 0
  #isShown = false

  constructor(screen: Screen = process.stderr) {
    this.#screen = screen
    if (screen.isTTY === true) this.#timer = setInterval(() => this.#tell(), TELL_MS).unref()
  }

  add(records: number): void {
    this.#total += records
  }

  #tell(): void {
    const lately = this.#total - this.#before
    this.#before = this.#total
    this.#screen.write(`${ERASE}${counted(this.#total, 'record')}, ${lately} in the last second`)
    this.#isShown = true
  }

  /** Makes space for other lines on the same screen. */
  hide(): void {
    if (this.#isShown) this.#screen.write(ERASE)
    this.#isShown = false
  }

  end(): void {
    clearInterval(this.#timer)
    this.hide()
  }
}
