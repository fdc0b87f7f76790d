/** Debian's Chromium for tests of the web UI. A tab records everything that a correct page never does. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import axe from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";
import { missingUnless } from "../support/prerequisites.ts";

const tools = join(import.meta.dirname, "../../.tools");
/** The host's own, or the one that scripts/install/chromium.sh has unpacked. */
const executablePath = ["/usr/bin/chromium", join(tools, "chromium/chromium")].find((path) => existsSync(path));

/** For `test.skipIf`. */
export const Chromium = { missing: missingUnless(executablePath !== undefined, "Chromium") };

export function launchChromium(...args: readonly string[]): Promise<Browser> {
  return chromium.launch({
    executablePath,
    timeout: WAIT_TIMEOUT_MS,
    // Playwright already disables background networking and updates. No host name resolves, so nothing leaves the machine.
    args: ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*, EXCLUDE localhost", "--no-proxy-server", "--disable-gpu", ...args],
  });
}

export class Tab {
  readonly page: Page;
  /** Console errors, uncaught exceptions, CSP violations, alerts, and requests to other hosts. */
  readonly problems: string[] = [];
  /** Console errors that the test causes on purpose, and that are not problems. */
  expectedErrors: RegExp | undefined;

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    page.on("pageerror", (error) => this.problems.push(`uncaught: ${error.stack}`));
    page.on("console", (message) => {
      // Chromium logs each failed request. Those to the API are normal: a refusal, or a master that has died.
      const isApiFailure = message.text().startsWith("Failed to load resource") && !message.location().url.includes("/ui/");
      const isExpected = isApiFailure || this.expectedErrors?.test(message.text()) === true;
      if (message.type() === "error" && !isExpected) this.problems.push(`console: ${message.text()} (${message.location().url})`);
    });
    page.on("dialog", (dialog) => {
      this.problems.push(`dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("request", (request) => {
      const { protocol, hostname } = new URL(request.url());
      if (protocol.startsWith("http") && !/^(127\.0\.0\.\d+|localhost)$/.test(hostname)) this.problems.push(`request to ${request.url()}`);
    });
  }

  static async open(browser: Browser, options: BrowserContextOptions = {}): Promise<Tab> {
    const context = await browser.newContext({ viewport: { width: 1360, height: 860 }, reducedMotion: "reduce", ...options });
    await context.addInitScript(
      `addEventListener("securitypolicyviolation", (e) => console.error("CSP: " + e.violatedDirective + " " + e.blockedURI))`,
    );
    return new Tab(await context.newPage());
  }

  /** Opens a tab with its own storage. When the test ends, the tab is closed, and any problem fails the test. */
  static async forTest(t: ExecutionContext, browser: Browser, options: BrowserContextOptions = {}): Promise<Tab> {
    const tab = await Tab.open(browser, options);
    t.teardown(async () => {
      const { page } = tab;
      if (!t.passed) t.log(page.url(), await page.innerText("body", { timeout: 2_000 }).catch(String));
      const problems = [...tab.problems];
      await page.context().close();
      if (problems.length > 0) throw new Error(`the page had problems:\n${problems.join("\n")}`);
    });
    return tab;
  }

  /** Waits until the page's main part shows this text. */
  async shows(text: string | RegExp): Promise<void> {
    await this.page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Opens the folded commands and labels. */
  async unfold(): Promise<void> {
    const folds = this.page.locator("main summary").getByText("Show", { exact: true });
    await folds.first().waitFor();
    for (const fold of await folds.all()) await fold.click();
  }

  /** Waits until the page has a title and nothing on it is loading. */
  async loaded(): Promise<void> {
    await this.page.locator("h1").waitFor();
    await this.page.locator("[aria-busy=true]").first().waitFor({ state: "detached" });
  }

  /** Presses the button of an action, and then the one that confirms it. Resolves when the dialog has closed. */
  async confirm(label: string): Promise<void> {
    await this.page.getByRole("button", { name: label, exact: true }).first().click();
    const dialog = this.page.getByRole("dialog");
    await dialog.getByRole("button", { name: label, exact: true }).click();
    await dialog.waitFor({ state: "detached" });
  }

  /** Switches to a wide font, and returns the tables and the page if they do not fit a laptop or a phone. */
  async clippedParts(): Promise<string[]> {
    const { page } = this;
    const size = page.viewportSize()!;
    await page.evaluate(`document.documentElement.style.setProperty("--font", "DejaVu Sans, monospace")`);
    const found: string[] = [];
    for (const width of [1280, 360]) {
      await page.setViewportSize({ ...size, width });
      // A table adapts in the frame after a change, and a live list may change at any time.
      const clipped: string[] = await page.evaluate(`(async () => {
        let parts = [...document.querySelectorAll("html, .table-scroll")];
        for (let frame = 0; frame < 10 && parts.length > 0; frame++) {
          await new Promise(requestAnimationFrame);
          parts = parts.filter((part) => part.scrollWidth > part.clientWidth);
        }
        return parts.map((part) => part.ariaLabel ?? "the page");
      })()`);
      found.push(...clipped.map((name) => `${name} at ${width} pixels`));
    }
    await page.setViewportSize(size);
    return found;
  }

  /** Returns what axe-core finds against WCAG 2.2 AA on the page as it is now, in both themes. */
  async accessibilityViolations(): Promise<string[]> {
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(axe.source);
    const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];
    const found: string[] = [];
    // Only the colours differ between the themes.
    for (const [colorScheme, runOnly] of [
      ["dark", ["color-contrast"]],
      ["light", tags],
    ] as const) {
      await this.page.emulateMedia({ colorScheme });
      const options = JSON.stringify({ runOnly, resultTypes: ["violations"] });
      // The markers of the timeline overlap if failovers are close. WCAG 2.5.8 allows that, as the history has a link for each.
      const violations: axe.Result[] = await this.page.evaluate(`axe.run({ exclude: [".marker"] }, ${options}).then((result) => result.violations)`);
      found.push(...violations.flatMap(({ id, nodes }) => nodes.map((node) => `${colorScheme}, ${id}: ${node.html}: ${node.failureSummary}`)));
    }
    return found;
  }
}
