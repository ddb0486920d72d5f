import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core'
import type { Program } from '../installed.ts'
import { until } from '../until.ts'

const EXECUTABLE = (process.env.PATH ?? '')
  .split(delimiter)
  .map(folder => join(folder, 'chromium'))
  .find(existsSync)
/** Only a wait that would never end takes so long. */
const WAIT_MS = Number(process.env.DMQ_BROWSER_WAIT_MS ?? 90_000)
/** A folder for a picture of the pages and dialogs that the tests use, wide and narrow. */
const PICTURES = process.env.DMQ_BROWSER_PICTURES

export const CHROMIUM: Program = { name: 'Chromium', isInstalled: () => EXECUTABLE !== undefined }

/** A browser that finds no host but this one. */
export function launch(): Promise<Browser> {
  assert.ok(EXECUTABLE, 'chromium is not on the PATH')
  const args = [
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
    '--disable-gpu',
  ]
  return chromium.launch({ executablePath: EXECUTABLE, args })
}

/** One person's browser. When it is disposed of, no page may have thrown an error, opened a prompt, or broken the security policy. */
export class Visit {
  readonly page: Page
  readonly root: string
  readonly #faults: string[] = []

  /** `root`: the address of a metadata node. */
  static async open(
    browser: Browser,
    root: string,
    place = '',
    options: BrowserContextOptions = {},
  ): Promise<Visit> {
    const context = await browser.newContext({
      viewport: { width: 1280, height: 800 },
      ignoreHTTPSErrors: true,
      permissions: ['clipboard-read', 'clipboard-write'],
      ...options,
    })
    context.setDefaultTimeout(WAIT_MS)
    const visit = new Visit(await context.newPage(), root)
    await visit.page.goto(`${root}/console/#/${place}`)
    return visit
  }

  private constructor(page: Page, root: string) {
    this.page = page
    this.root = root
    page.on('pageerror', error => this.#faults.push(error.stack ?? error.message))
    page.on('dialog', dialog => this.#faults.push(`a prompt: ${dialog.message()}`))
    page.on(
      'console',
      line => /Content Security Policy|Trusted/.test(line.text()) && this.#faults.push(line.text()),
    )
  }

  async go(place: string): Promise<void> {
    await this.page.goto(`${this.root}/console/#/${place}`)
  }

  /** The dialog that is on top, or else the page. It is found anew at each try, since a dialog closes only when its answer has come. */
  get #scope(): Locator {
    return this.page.locator('body, dialog[open]').last()
  }

  async press(name: string | RegExp): Promise<void> {
    const button = this.#scope.getByRole('button', { name, exact: true })
    await button.waitFor()
    await this.#takePictures()
    await button.click()
  }

  async fill(fields: Record<string, string>): Promise<void> {
    for (const [label, value] of Object.entries(fields))
      await this.#scope.getByLabel(label, { exact: !label.startsWith('Type ') }).fill(value)
  }

  async choose(label: string, value: string): Promise<void> {
    await this.#scope.getByRole('combobox', { name: label }).selectOption(value)
  }

  /** Resolves with the match when the page shows the text. */
  async sees(text: RegExp, where = 'body'): Promise<RegExpExecArray> {
    let shown = ''
    return until(
      () => `${text} in:\n${shown}\n${this.#faults.join('\n')}`,
      async () => {
        shown = (await this.page.locator(where).allInnerTexts()).join('\n')
        return text.exec(shown)
      },
      WAIT_MS,
    )
  }

  /** Resolves with the cells of a table when it has rows, and they are as `isReady` wants them. */
  async rows(label: string, isReady: (rows: string[][]) => boolean = () => true): Promise<string[][]> {
    let rows: string[][] = []
    return until(
      () => `${isReady} of ${label}: ${JSON.stringify(rows).slice(0, 2_000)}\n${this.#faults.join('\n')}`,
      async () => {
        rows = await this.#cells(label, 'tbody tr')
        return rows.length > 0 && isReady(rows) && rows
      },
      WAIT_MS,
    )
  }

  /** Like {@link rows}, with the cells by the titles of their columns: for a table whose columns depend on its rows. */
  async records(
    label: string,
    isReady: (rows: Record<string, string>[]) => boolean,
  ): Promise<Record<string, string>[]> {
    let rows: Record<string, string>[] = []
    return until(
      () => `${isReady} of ${label}: ${JSON.stringify(rows).slice(0, 2_000)}\n${this.#faults.join('\n')}`,
      async () => {
        const [titles = [], ...cells] = await this.#cells(label, 'tr')
        rows = cells.map(row => Object.fromEntries(row.map((text, i) => [titles[i], text])))
        return rows.length > 0 && isReady(rows) && rows
      },
      WAIT_MS,
    )
  }

  #cells(label: string, rows: string): Promise<string[][]> {
    return this.page
      .locator(`section.scroll[aria-label="${label}"] ${rows}`)
      .evaluateAll(all => all.map((row: any) => [...row.cells].map(cell => cell.textContent.trim())))
  }

  async download(button: string): Promise<Buffer> {
    const [file] = await Promise.all([this.page.waitForEvent('download'), this.press(button)])
    return readFileSync(await file.path())
  }

  async copied(button: string): Promise<string> {
    await this.press(button)
    await this.sees(/Copied/)
    return this.page.evaluate('navigator.clipboard.readText()')
  }

  async logIn({ username, password }: { username: string; password: string }): Promise<void> {
    await this.sees(/Log in to DMQ/)
    await this.fill({ User: username, Password: password })
    await this.press('Log in')
    await this.sees(/Log out/)
  }

  /** Asserts that axe finds nothing, in light and in dark, and that a phone needs no scrolling to the side. */
  async isAccessible(): Promise<void> {
    const { page } = this
    if (!(await page.evaluate('"axe" in window')))
      await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
    const found = async (options: object): Promise<string[]> =>
      page.evaluate(
        `axe.run(${JSON.stringify({ preload: false, resultTypes: ['violations'], ...options })}).then(({ violations }) => violations.map(({ id, nodes }) => id + ': ' + nodes[0].html + nodes[0].failureSummary))`,
      )
    assert.deepEqual(await found({}), [], page.url())
    await this.#takePictures()
    await page.emulateMedia({ colorScheme: 'dark' })
    await page.setViewportSize({ width: 360, height: 720 })
    assert.deepEqual(await found({}), [], `${page.url()}, dark and narrow`)
    assert.equal(
      await page.evaluate('document.documentElement.scrollWidth <= innerWidth'),
      true,
      `${page.url()} is too wide`,
    )
    await page.emulateMedia({ colorScheme: 'light' })
    await page.setViewportSize({ width: 1280, height: 800 })
  }

  async #takePictures(): Promise<void> {
    if (PICTURES === undefined) return
    const { page } = this
    const title = (await page.locator('dialog[open] h2').allInnerTexts()).at(-1) ?? new URL(page.url()).hash
    const name = `${title.replaceAll(/\W+/g, '-').slice(0, 40)}-${Date.now()}`
    const before = page.viewportSize()!
    for (const width of [1_280, 360]) {
      await page.setViewportSize({ width, height: 800 })
      await page.screenshot({ path: join(PICTURES, `${width}-${name}.png`) })
    }
    await page.setViewportSize(before)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.page.context().close()
    assert.deepEqual(this.#faults, [])
  }
}
