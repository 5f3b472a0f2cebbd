/** Headless Chromium, which can reach nothing but loopback. */
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import axe from 'axe-core'
import { chromium } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { serviceOr } from '../support/services/skip.ts'
import { patience } from '../support/until.ts'

const executablePath = '/usr/bin/chromium'

export const browserSuite = serviceOr('Chromium', existsSync(executablePath), 'apt-get install chromium')

/** Each page has storage of its own. A test fails if its page raised an error, opened an alert, broke the content policy or left its origin. */
export const useBrowser = () => {
  let browser
  beforeAll(async () => {
    browser = await chromium.launch({
      executablePath,
      args: ['--disable-gpu', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost'],
    })
  })
  afterAll(() => browser?.close())
  return async (url, otherOrigins = []) => {
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 } })
    context.setDefaultTimeout(30_000 * patience)
    const origins = [new URL(url).origin, ...otherOrigins]
    const page = await context.newPage()
    const [problems, responses] = [[], []]
    page.on('pageerror', (error) => problems.push(error.message))
    page.on('dialog', (dialog) => (problems.push(`alert ${dialog.message()}`), dialog.dismiss()))
    page.on('console', (line) => /Content Security Policy/.test(line.text()) && problems.push(line.text()))
    page.on('request', (request) => !origins.includes(new URL(request.url()).origin) && problems.push(request.url()))
    page.on('response', (response) => responses.push(response))
    onTestFinished(async () => {
      await context.close()
      expect(problems).toEqual([])
    })
    await page.goto(url)
    return { page, responses }
  }
}

const looks = { light: [1280, 'light'], dark: [1280, 'dark'], phone: [390, 'light'] }
/** The narrowest width of each layout, and some between. */
const widths = [390, 520, 640, 700, 768, 860, 940, 1024, 1100, 1200, 1280]

const overflows = () => [...document.querySelectorAll('html, .card, .rows')].some((one) => one.scrollWidth > one.clientWidth)

/** Checks both themes and the phone width with axe, each width for sideways scrolling, and for raw codes and times. `LEASEHOLD_TEST_SCREENSHOTS=FOLDER` saves each. */
export const checkLooks = async (page, name) => {
  await page.locator('h1').waitFor()
  await page.waitForFunction(() => !document.querySelector('.loading'))
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source)
  const raw =
    /\d{4}-\d\d-\d\d[T ]\d\d:.{0,12}|\b\d{3,} s\b|[iI]nFlight|scope \*|\b[A-Z][a-z]_[0-9a-f]{6}|\b(?:tracked|held|orphan|protected|foreign|contradiction|lease|removal)\.[a-z-]+/g
  const found = ((await page.locator('body').innerText()).match(raw) ?? []).map((text) => `raw value ${text}`)
  if ((await page.locator('dialog[open]').count()) > 0) found.push(...(await checkDialog(page)))
  for (const width of widths) {
    await page.setViewportSize({ width, height: 800 })
    if (await page.evaluate(overflows)) found.push(`${width} px: content is wider than its box`)
  }
  for (const [look, [width, theme]] of Object.entries(looks).toReversed()) {
    await page.setViewportSize({ width, height: 800 })
    await page.evaluate((chosen) => void (document.documentElement.dataset.theme = chosen), theme)
    // The dark theme changes only colours.
    const rules = theme === 'dark' ? { runOnly: ['color-contrast', 'link-in-text-block'] } : {}
    const violations = await page.evaluate(async (options) => (await window.axe.run(options)).violations, {
      ...rules,
      resultTypes: ['violations'],
    })
    for (const { id, impact, nodes } of violations) if (/serious|critical/.test(impact)) found.push(`${look}: ${id} at ${nodes[0].html}`)
    const folder = process.env['LEASEHOLD_TEST_SCREENSHOTS']
    if (!folder) continue
    mkdirSync(folder, { recursive: true })
    await page.screenshot({ path: join(folder, `${name}-${look}.png`), fullPage: true })
  }
  return found.map((problem) => `${name}, ${problem}`)
}

const hiddenButtons = () => {
  const dialog = [...document.querySelectorAll('dialog[open]')].at(-1)
  const box = dialog.getBoundingClientRect()
  const [left, right] = [Math.max(0, box.left), Math.min(innerWidth, box.right)]
  const isCut = (button) => {
    const own = button.getBoundingClientRect()
    const isBelow = button.matches('form > .actions > *') && own.bottom > Math.min(innerHeight, box.bottom)
    return own.left < left || own.right > right || isBelow
  }
  const cut = [...dialog.querySelectorAll('button')].filter(isCut).map(({ textContent }) => textContent)
  return dialog.scrollWidth > dialog.clientWidth ? [...cut, 'the content'] : cut
}

/** What the open dialog shows only after scrolling, which a click in a test would do by itself. */
export const checkDialog = async (page) => {
  const found = []
  for (const width of [320, 390, 640, 1920, 1280]) {
    await page.setViewportSize({ width, height: 800 })
    found.push(...(await page.evaluate(hiddenButtons)).map((name) => `${width} px: ${name} is out of view`))
  }
  return found
}
