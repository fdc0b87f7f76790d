/** The task page in Chromium, on a secured cluster whose agent the browser never contacts. */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { commandTask } from "../../../src/sdk/index.ts";
import { buildImage, makeLayer, missingPrerequisite, TestRegistry } from "../../agent/images/image-world.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Chromium } from "../chromium.ts";
import { browserTenants, follow, HOSTILE, statusOf, TASK_USER } from "../tenants.ts";

const inBrowser = test.serial.skipIf(Chromium.missing);
/** The task copies this file to its stdout, so a test decides what it prints and when. */
const ECHO = "touch text; exec tail -c +1 -f text";
const Images = { missing: Chromium.missing ?? Runc.missing ?? missingPrerequisite };
let site;
let scheduler;
let web;

async function launch(id: string, command: string, more = {}) {
  await scheduler.launch([commandTask({ id, name: id, command, ...more })]);
  await scheduler.until(id, "TASK_RUNNING");
  const { launchId } = (await site.operator.task(id)).record;
  const sandbox = workPaths(site.agent.workDirectory).sandbox(launchId);
  const print = async (data) => {
    await eventually("the task's file", () => existsSync(join(sandbox, "text")));
    await appendFile(join(sandbox, "text"), data);
  };
  return { launchId, sandbox, print };
}

test.before(async () => {
  if (Chromium.missing) return;
  site = await browserTenants(2);
  scheduler = await site.cluster.scheduler({ identity: site.file("bob"), name: HOSTILE, user: TASK_USER });
  web = await launch("web", `${ECHO} # ${HOSTILE}`, { name: HOSTILE, labels: { [HOSTILE]: HOSTILE }, env: { GREETING: "from-the-task" } });
});
test.after.always(() => site?.[Symbol.asyncDispose]());

const logOf = ({ page }) => page.getByRole("log").textContent();

inBrowser("a task's page shows its timeline, its fields as text, and charts that load on demand", async (t) => {
  const tab = await site.open(t, "bob", "tasks/web");
  const { page } = tab;
  await page.getByRole("list", { name: "Timeline" }).getByText("Running").waitFor();
  t.is(await page.locator("h1").textContent(), HOSTILE);
  t.false(await page.locator("dd pre").isVisible(), "a command may hold a password");
  await tab.unfold();
  await tab.shows(`${HOSTILE}=${HOSTILE}`);
  await page.getByRole("link", { name: HOSTILE }).waitFor();
  await tab.shows(`${ECHO} # ${HOSTILE}`);
  t.deepEqual(await tab.accessibilityViolations(), []);
  const chunks = () =>
    page.evaluate(`performance.getEntriesByType("resource").flatMap(({ name }) => /usage-chart|terminal-screen/.exec(name) ?? [])`);
  t.deepEqual(await chunks(), []);
  await follow(tab, "Resources");
  await page.getByRole("img", { name: "Memory usage over time" }).locator("canvas").waitFor();
  await tab.shows("limit 32 MiB");
  t.deepEqual(await chunks(), ["usage-chart"]);
});

inBrowser("a log is live, and markup, escape sequences, binary data and a huge line are text", async (t) => {
  const tab = await site.open(t, "bob", "tasks/web?tab=logs");
  await tab.shows("Nothing on stdout yet");
  await web.print(Buffer.concat([Buffer.from(`${HOSTILE}\n\x1b[31mred\x1b[0m\n`), Buffer.of(0, 0xff, 10)]));
  await tab.shows("^@�");
  t.is(await logOf(tab), `${HOSTILE}\nred\n^@�\n`);
  t.is(await tab.page.locator(".log-red").textContent(), "red");
  await tab.page.getByLabel("Filter lines").fill("RED");
  await eventually("the filter", async () => (await logOf(tab)) === "red\n");
  await tab.page.getByLabel("Filter lines").fill("");
  t.deepEqual(await tab.accessibilityViolations(), []);

  await web.print(`${"x".repeat(5_000_000)}\nafter the flood\n`);
  await tab.shows("after the flood");
  await tab.shows("Only the end is shown");
  t.true((await logOf(tab)).length < 600_000);
  t.true(await tab.page.evaluate("document.documentElement.scrollWidth <= innerWidth"));
});

inBrowser("sandbox files with hostile names are listed, shown as text and downloaded, and links do not lead outside", async (t) => {
  const name = `<img src=x onerror=alert(1)> ?#%2e&.html`;
  const content = Buffer.concat([Buffer.from(HOSTILE), Buffer.alloc(70_000, 0xfe), Buffer.from("the end")]);
  mkdirSync(join(web.sandbox, "a\nb"));
  writeFileSync(join(web.sandbox, "a\nb", name), content, { mode: 0o644 });
  symlinkSync("/etc/passwd", join(web.sandbox, "outside"));
  const tab = await site.open(t, "bob", "tasks/web?tab=files");
  const { page } = tab;
  await tab.shows("Not a regular file in this sandbox");
  t.deepEqual(await tab.accessibilityViolations(), []);
  await follow(tab, "a^Jb/");
  await follow(tab, name);
  await tab.shows(HOSTILE);
  await page.getByRole("button", { name: "Next" }).click();
  await tab.shows("the end");
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "Download" }).click()]);
  t.true(readFileSync(await download.path()).equals(content));
  for (const path of ["outside", "../../agent", "%2e%2e/x"]) {
    t.is(await statusOf(tab, "GET", `${site.origins[1]}/mesarch/v1/tasks/${web.launchId}/download?path=${path}`), 400, path);
  }
});

inBrowser("a terminal runs a shell as the task's user, follows the window's size, and is audited", async (t) => {
  const tab = await site.open(t, "bob", "tasks/web?tab=terminal");
  const { page } = tab;
  const screen = page.locator(".xterm-rows");
  await page.getByRole("button", { name: "Open terminal" }).click();
  await tab.shows("Connected");
  await page.keyboard.type(`printf '\\033[38;2;255;200;0m%s\\033[0m\\n' "$(id -un) $GREETING"\n`);
  await screen.getByText(`${TASK_USER} from-the-task`).waitFor();
  // Both kinds of xterm's styles must work under the content security policy: its style sheets, and those of single cells.
  await page.waitForFunction(() =>
    [...document.querySelectorAll(".xterm-rows span")].some((cell) => getComputedStyle(cell).color === "rgb(255, 200, 0)"),
  );
  t.is(await screen.evaluate((rows) => getComputedStyle(rows).fontSize), "13px");

  // The shell waits until its terminal is narrow. A visit to another tab does not end it.
  await page.keyboard.type(`(while [ $(stty size | cut -d' ' -f2) -gt 70 ]; do sleep 0.1; done); echo NARROW$((1+1))\n`);
  await follow(tab, "Overview");
  await follow(tab, "Terminal");
  await page.setViewportSize({ width: 500, height: 800 });
  await screen.getByText("NARROW2").waitFor();
  await screen.click({ force: true });
  await page.keyboard.type("exit 3\n");
  await tab.shows("The shell exited with status 3.");
  await eventually("the audit log", () => /"principal":"bob".*"what":"openTerminal".*"code":200/.test(readFileSync(site.file("audit"), "utf8")));

  await page.getByRole("button", { name: "Open terminal" }).click();
  await tab.shows("Connected");
  await page.keyboard.type("echo PID=$$.\n");
  const pid = Number(/PID=(\d+)/.exec(await screen.getByText(/PID=\d+\./).textContent())![1]);
  await page.keyboard.press("Shift+Tab");
  await page.keyboard.press("Enter");
  await tab.shows("The terminal was closed.");
  await eventually("the shell's end", () => !existsSync(`/proc/${pid}`));
});

/** Opens a terminal, and returns a function that waits for a line on its screen. */
async function openTerminal({ page }) {
  await page.getByRole("button", { name: "Open terminal" }).click();
  return (line: string) =>
    page
      .locator(".xterm-rows > div")
      .filter({ hasText: new RegExp(`^${line}\\s*$`) })
      .waitFor();
}

/** Playwright types other characters than ASCII without key events, so that xterm.js ignores them. */
async function pressKeys({ page }, text: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  for (const key of text) {
    if (key <= "~") await page.keyboard.type(key);
    else for (const type of ["keyDown", "keyUp"]) await session.send("Input.dispatchKeyEvent", { type, key, text: key });
  }
}

inBrowser("a terminal takes `ü` as a letter, whatever the task's locale is", async (t) => {
  await launch("ascii", "exec sleep 600", { env: { LC_ALL: "C" } });
  for (const id of ["web", "ascii"]) {
    const tab = await site.open(t, "bob", `tasks/${id}?tab=terminal`);
    const shown = await openTerminal(tab);
    await pressKeys(tab, "echo old$((1+1))\n");
    await shown("old2");
    await pressKeys(tab, "echo Müller é\n");
    await t.notThrowsAsync(shown("Müller é"));
  }
});

inBrowser("all keys that are typed while a terminal connects arrive", async (t) => {
  const tab = await site.open(t, "bob", "tasks/web?tab=terminal");
  const typed = Promise.withResolvers<void>();
  await tab.page.route(/\/terminal\?/, (route) => typed.promise.then(() => route.continue()), { times: 1 });
  const shown = await openTerminal(tab);
  await tab.page.keyboard.type("echo all of ");
  await tab.shows("Connecting");
  typed.resolve();
  await tab.shows("Connected");
  await tab.page.keyboard.type("it\n");
  await t.notThrowsAsync(shown("all of it"));
});

inBrowser("a long file name is shown whole, a page of a file splits no character, and a progress display has lines", async (t) => {
  const name = `${"report-of-the-quarter-".repeat(3)}final.txt`;
  writeFileSync(join(web.sandbox, name), `${"a".repeat(65_535)}üb`, { mode: 0o644 });
  const tab = await site.open(t, "bob", "tasks/web?tab=files");
  const { page } = tab;
  t.true(await page.getByRole("link", { name }).evaluate((link) => link.scrollWidth <= link.clientWidth && link.clientHeight < 30));
  t.deepEqual(await tab.clippedParts(), []);
  await follow(tab, name);
  const contents = page.getByRole("group", { name: "Contents" });
  t.regex(await contents.textContent(), /^a+$/);
  await page.getByRole("button", { name: "Next" }).click();
  await contents.getByText("üb", { exact: true }).waitFor();

  await web.print("10%\r50%\r100%\n");
  await follow(tab, "Logs");
  await tab.shows("100%");
  t.true((await logOf(tab)).endsWith("10%\n50%\n100%\n"));
});

test.serial.skipIf(Images.missing)("a tenant has the terminal and the files of a task in an image, and a viewer has neither", async (t) => {
  await using registry = await TestRegistry.start();
  const root =
    "chmod 755 .; mkdir bin; cp $BUSYBOX bin/busybox; for name in sh cat id sleep; do ln -s busybox bin/$name; done; echo in-the-image > mark";
  const image = await registry.push("tools", buildImage([await makeLayer(root)], { Env: ["PATH=/bin"] }));
  const { launchId } = await launch("boxed", `echo by-the-task > "$MESOS_SANDBOX/note"; exec sleep 600`, { mem: 64, container: { image } });
  t.teardown(() => scheduler.kill("boxed").then(() => scheduler.until("boxed", "TASK_KILLED")));

  const bob = await site.open(t, "bob", "tasks/boxed?tab=terminal");
  const shown = await openTerminal(bob);
  await pressKeys(bob, `echo Müller > "$MESOS_SANDBOX/typed"; echo $(cat /mark) $LANG $(($(id -u) > 0))\n`);
  await shown("in-the-image C.UTF-8 1");
  for (const [name, text] of Object.entries({ note: "by-the-task", typed: "Müller" })) {
    await follow(bob, "Files");
    await follow(bob, name);
    await bob.page.getByRole("group", { name: "Contents" }).getByText(text).waitFor();
  }

  const vic = await site.open(t, "vic", "tasks/boxed?tab=files");
  await vic.shows(/^Viewer 'vic' may not read .*this sandbox/);
  await follow(vic, "Terminal");
  await vic.shows("may not run commands beside this task");
  t.is(await vic.page.locator("main").getByRole("button").count(), 0);
  const url = `${site.origins[0]}/mesarch/v1/tasks/${launchId}`;
  t.deepEqual([await statusOf(vic, "GET", `${url}/download?path=note`), await statusOf(vic, "POST", `${url}/terminal`)], [403, 403]);
});

inBrowser("a viewer sees the task but not its sandbox, and another tenant does not find it", async (t) => {
  const urlOf = (rest: string) => `${site.origins[1]}/mesarch/v1/tasks/${web.launchId}/${rest}`;
  const vic = await site.open(t, "vic", "tasks/web?tab=logs");
  await vic.shows("Viewer 'vic' may not read the logs in this sandbox.");
  await follow(vic, "Terminal");
  await vic.shows("may not run commands beside this task");
  t.is(await vic.page.locator("main").getByRole("button").count(), 0);
  const eve = await site.open(t, "eve", `tasks/${web.launchId}`);
  await eve.shows("Not found");
  t.false((await eve.page.content()).includes("onerror"));
  const calls = [
    ["GET", "log"],
    ["GET", "files"],
    ["GET", "download?path=stdout"],
    ["POST", "terminal"],
    ["GET", "usage"],
  ] as const;
  const statuses = (tab) => Promise.all(calls.map(([method, rest]) => statusOf(tab, method, urlOf(rest))));
  t.deepEqual(await statuses(vic), [403, 403, 403, 403, 200]);
  t.deepEqual(await statuses(eve), [404, 404, 404, 404, 404]);
  t.is((await eve.page.request.get(urlOf("log"))).status(), 401);
});

inBrowser("a task is killed after a confirmation, and the page says why a task ended", async (t) => {
  await launch("victim", "exec sleep 600");
  const tab = await site.open(t, "otto", "tasks/victim");
  await tab.confirm("Kill");
  await tab.shows("It was killed on request");
  await scheduler.until("victim", "TASK_KILLED");

  await scheduler.launch([commandTask({ id: "typo", command: "no-such-program" })]);
  await tab.page.goto(`${site.origins[0]}/ui/tasks/typo`);
  await tab.shows("Its command was not found (status 127)");
  await follow(tab, "Read stderr");
  await tab.shows("Complete");
  await t.notThrowsAsync(tab.page.getByRole("log").getByText("no-such-program").first().waitFor());
});

inBrowser("a log continues without a gap or a repeat after its agent restarts, and a terminal too after the serving master dies", async (t) => {
  const task = await launch("steady", ECHO);
  const { leader } = await site.operator.status();
  const serving = site.cluster.masters.findIndex(({ name }) => name === leader);
  const tab = await site.open(t, "bob", "tasks/steady?tab=logs", serving);
  const { page } = tab;
  await page.evaluate("window.isSamePage = true");
  await task.print("one\n");
  await tab.shows(/^one/);
  await site.cluster.kill(site.agent);
  await tab.shows("The log continues when the agent can be reached");
  await task.print("two\n");
  site.agent.start();
  await tab.shows("two");

  await follow(tab, "Terminal");
  await page.getByRole("button", { name: "Open terminal" }).click();
  await tab.shows("Connected");
  await page.keyboard.type("kept=6; echo $((kept + 1))!\n");
  await page.locator(".xterm-rows").getByText("7!").waitFor();
  await follow(tab, "Logs");
  await tab.shows("two");
  await site.cluster.kill(site.cluster.masters[serving]);
  await task.print("three\n");
  await tab.shows("three");
  t.is(await logOf(tab), "one\ntwo\nthree\n");
  await follow(tab, "Terminal");
  await page.locator(".xterm-screen").click();
  await page.keyboard.type("echo $((kept * 7))!\n");
  await page.locator(".xterm-rows").getByText("42!").waitFor();

  // The code of the charts now has to come from the other master.
  await follow(tab, "Resources");
  await page.locator("canvas").first().waitFor();
  t.true(await page.evaluate("window.isSamePage"));
});
