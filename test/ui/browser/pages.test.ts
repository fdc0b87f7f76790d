/** The pages about the cluster's resources and tasks, and their actions. The tests run in order, on one cluster that fills up. */
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { commandTask } from "../../../src/sdk/index.ts";
import { sampleReport, sampleTraffic } from "../../support/fakes/drill-report.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Chromium, Tab } from "../chromium.ts";
import { navigate, rowsOf, UiCluster } from "../ui-cluster.ts";

/** Valid in names, labels and attributes. */
const MARKUP = `<img src=x onerror=alert(1)>"'&amp;`;
/** Valid in ids, roles and host names too, which allow no white space, slash or parenthesis. */
const ID_MARKUP = `<img%20src=x>"'?#&lt`;

let ui: UiCluster;
let filled: Promise<Awaited<ReturnType<typeof fill>>> | undefined;

test.before(async () => {
  if (!Chromium.missing) ui = await UiCluster.start({ masters: 1, agents: 0 });
});
test.after.always(() => ui?.[Symbol.asyncDispose]());

async function run(...args: string[]): Promise<void> {
  const { code, err } = await ui.cluster.command(...args);
  if (code !== 0) throw new Error(`${args.join(" ")}: ${err}`);
}

/** Adds two agents, and frameworks, tasks, quota, a volume and a maintenance window, with ordinary and with hostile names. */
async function fill() {
  const { cluster } = ui;
  const ports = await freePorts(2);
  cluster.agent("plain", ports[0]!).start();
  const hostile = cluster.agent("hostile", ports[1]!);
  hostile.args.push(`--hostname=${ID_MARKUP}`, `--attributes=rack:r1`);
  hostile.start();
  const agents = await eventually("two agents", async () => {
    const found = (await cluster.operator.agents()).filter(({ confirmed }) => confirmed);
    return found.length === 2 && found;
  });
  const [plainId, hostileId] = ["plain", ID_MARKUP].map((name) => agents.find(({ record }) => record?.info?.hostname === name)!.id);
  await run("volume", "create", "notes", "--role=db", "--size=64MiB", `--agent=${plainId}`);
  await run("reserve", hostileId, "cpus:1", `--role=${ID_MARKUP}`);
  await cluster.operator.setQuota("shop", { guarantees: { cpus: 1 }, limits: { cpus: 2 } });
  await cluster.operator.maintenance.add({ start: new Date("2100-01-01T12:00:00Z"), durationMs: 7_200_000, machines: [{ hostname: MARKUP }] });

  const shop = await cluster.scheduler({ name: "shop", roles: ["shop"] });
  const sleeper = (id: string, name = id) => commandTask({ id, name, command: "sleep 3600", cpus: 0.5, mem: 64 });
  await shop.launch(
    [sleeper("web-1"), sleeper("web-2"), sleeper("db-1"), commandTask({ id: "broken", name: "broken", command: "exit 3", cpus: 0.5, mem: 64 })],
    { on: "plain" },
  );
  const labels = { [MARKUP]: MARKUP };
  const attacker = await cluster.scheduler({ name: MARKUP, roles: [ID_MARKUP], hostname: MARKUP, labels, webuiUrl: "javascript:alert(1)" });
  await attacker.launch([sleeper(ID_MARKUP, MARKUP.repeat(20))], { on: ID_MARKUP });
  await Promise.all([
    shop.untilAll(["web-1", "web-2", "db-1"], "TASK_RUNNING"),
    shop.until("broken", "TASK_FAILED"),
    attacker.until(ID_MARKUP, "TASK_RUNNING"),
  ]);
  await eventually("the failed task in the history", async () => (await cluster.operator.task("broken")).finished);
  return { shop, attacker, plainId, hostileId };
}

const filledCluster = () => (filled ??= fill());

test.serial.skipIf(Chromium.missing)("the first load is at most 100 KiB, all of it from the master", async (t) => {
  const { page } = await Tab.forTest(t, ui.browser);
  await page.goto(ui.originOf());
  await page.getByRole("group", { name: "Leader" }).getByText("m1").waitFor();
  t.is(page.url(), `${ui.originOf()}/ui/`);
  const entries: { name: string; encodedBodySize: number }[] = await page.evaluate(
    `[...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")].map((entry) => entry.toJSON())`,
  );
  const files = entries.filter(({ name }) => !name.startsWith(`${ui.originOf()}/mesarch/v1/`));
  t.true(files.length >= 3 && files.every(({ name }) => name.startsWith(`${ui.originOf()}/ui/`)));
  const bytes = files.reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0);
  t.true(bytes > 10 * 1024 && bytes <= 100 * 1024, `${bytes} bytes`);
});

test.serial.skipIf(Chromium.missing)("each page of an empty cluster explains how to fill it", async (t) => {
  const tab = await ui.open(t, "/");
  for (const [title, text] of [
    ["Overview", "No agents"],
    ["Tasks", "No active tasks"],
    ["Frameworks", "No frameworks"],
    ["History", "No changes yet"],
    ["Agents", "No agents"],
    ["Reservations", "No reservations"],
    ["Maintenance", "No maintenance is scheduled"],
    ["Drills", "The cluster has no reports yet"],
  ]) {
    await navigate(tab, title);
    await tab.shows(text);
  }
  await tab.shows("Needs a standby master");
  await tab.shows("Needs masters with --allow-drills");
  t.deepEqual(await tab.accessibilityViolations(), []);
});

/** Stores a report, and opens it. */
async function openReport(t, report, options = {}) {
  await ui.cluster.operator.call({ $case: "storeDrillReport", value: { json: JSON.stringify(report) } });
  const tab = await ui.open(t, "/drills", options);
  await rowsOf(tab, report.name).getByRole("link", { name: "Show" }).click();
  await tab.shows(`Report ${report.id}`);
  return tab;
}

test.serial.skipIf(Chromium.missing)("a drill's timeline shows the fault, the leadership and each URL's failed requests on one axis", async (t) => {
  const services = [
    { id: "/shop/db", outcome: "degraded", ready_before: 1, ready_after: 0, down_ms: 40_900 },
    { id: "/shop/web", outcome: "recovered", ready_before: 3, ready_after: 3, down_ms: 0 },
  ];
  const report = sampleReport("power", [{ effect_seen: true, services }], { ...sampleTraffic, name: "power of h1", max_outage_ms: 2_000 });
  const tab = await openReport(t, report);
  const lane = (name) => tab.page.getByRole("group", { name: "Timeline of the drill" }).getByRole("group", { name, exact: true });
  const [first, second] = ["10.0.0.1", "10.0.0.2"].map((address) => lane(`https://shop.example/ at ${address}`));
  const axis = await first.getByRole("img", { name: "860 requests" }).boundingBox();
  const secondsOf = async (within, name) => {
    const { x, width } = await within.getByRole("img", { name }).boundingBox();
    return [x, x + width].map((pixel) => Math.round((450 * (pixel - axis.x)) / axis.width) / 10);
  };
  t.deepEqual(await secondsOf(lane("Fault"), "Fault of round 1"), [4, 34]);
  t.deepEqual(await secondsOf(lane("Fault"), "Recovery"), [34, 41]);
  t.deepEqual(await secondsOf(lane("Leader"), "No leader"), [4.1, 5.6]);
  t.deepEqual(await secondsOf(lane("Leader"), "m2 led"), [5.6, 45]);
  t.deepEqual(await secondsOf(first, "700 requests failed (no response within 2s)"), [4.1, 39.1]);
  t.deepEqual(await secondsOf(second, "8 requests failed (status 503)"), [4.2, 4.6]);
  await second.getByText("8 of 860 requests failed, longest outage 400 ms").waitFor();
  await rowsOf(tab, "/shop/db", "Did not recover", "40.90 s").waitFor();
  await rowsOf(tab, "/shop/web", "Recovered").waitFor();
  t.deepEqual(await tab.accessibilityViolations(), []);
});

test.serial.skipIf(Chromium.missing)("a drill without an effect says so beside its verdict, and its texts stay text on a phone", async (t) => {
  const urls = [{ ...sampleTraffic.urls[1], url: MARKUP.repeat(5), outages: [{ from_ms: -5, to_ms: 1e12, failed: 1, reason: MARKUP }] }];
  const report = sampleReport("idle", [{ effect_seen: false }], { ...sampleTraffic, name: "no-op", urls, services_skipped: MARKUP });
  const tab = await openReport(t, report, { viewport: { width: 390, height: 800 } });
  await tab.shows("Held: no effect was seen");
  await rowsOf(tab, "no-op", "Held", "No effect was seen", "0.93% of the requests failed").waitFor();
  await tab.shows("within the objectives. 0.93% of the requests failed.");
  await tab.shows(`The services were not compared: ${MARKUP}.`);
  await tab.shows(`${urls[0].url} at 10.0.0.2`);
  t.deepEqual(await tab.clippedParts(), []);
});

test.serial.skipIf(Chromium.missing)("a drill's report of release 0.7.0 is shown without a timeline", async (t) => {
  const tab = await openReport(t, sampleReport("old", [{}], { name: "of an earlier release", version: "0.7.0" }));
  await tab.shows("0 lost, 0 killed, 0 restarted, 0 duplicated");
  await tab.page.reload();
  await tab.shows("The services were not compared.");
  t.is(await tab.page.getByRole("group", { name: "Timeline of the drill" }).count(), 0);
  t.is(await tab.page.getByText("Held: no effect").count(), 0);
});

test.serial.skipIf(Chromium.missing)("an address that leads nowhere shows a message", async (t) => {
  const tab = await ui.open(t, "/nowhere");
  await tab.shows("There is no page at this address");
  await tab.page.goto("/ui/agents/unknown");
  await tab.shows("The cluster has no agent with this id or host name.");
  await tab.page.goto("/ui/drills?report=unknown");
  await tab.shows("Report unknown was not found");
  await tab.page.goto("/ui/leadership?failover=99");
  await tab.shows("Failover 99 was not found");
  await tab.page.goto("/ui/tasks?sort=nonsense");
  await tab.shows("This could not be loaded");
  t.pass();
});

test.serial.skipIf(Chromium.missing)("the overview follows the cluster without a reload", async (t) => {
  const tab = await ui.open(t, "/");
  await filledCluster();
  const figure = (name: string, value: string) =>
    tab.page.getByRole("group", { name, exact: true }).getByRole("link", { name: value, exact: true }).waitFor();
  await figure("Agents", "2");
  await figure("Tasks", "4");
  await figure("Frameworks", "2");
  await tab.shows("2 of 8");
  await rowsOf(tab, "m1", "Leader").waitFor();
  await rowsOf(tab, ui.cluster.etcd.endpoints[0]!.replace(/^\w+:\/\//, ""), "Leader").waitFor();
  t.deepEqual(await tab.accessibilityViolations(), []);
});

test.serial.skipIf(Chromium.missing)("a list keeps its search, filter and order in the URL", async (t) => {
  await filledCluster();
  const tab = await ui.open(t, "/tasks");
  const { page } = tab;
  const shows = (...names: string[]) =>
    eventually(`the rows ${names}`, async () => `${await page.locator("tbody td:first-child a").allInnerTexts()}` === `${names}`);
  await page.keyboard.press("/");
  await page.keyboard.type("WEB");
  await page.getByRole("button", { name: "Task", exact: true }).click();
  await shows("web-1", "web-2");
  await page.getByRole("button", { name: "Task", exact: true }).click();
  await shows("web-2", "web-1");
  t.is(new URL(page.url()).search, "?q=WEB&sort=-name");
  await page.reload();
  await shows("web-2", "web-1");
  await page.getByRole("combobox", { name: "State" }).selectOption("TASK_FAILED");
  await tab.shows("No matching tasks");
  await page.getByRole("searchbox").fill("");
  await shows("broken");
});

test.serial.skipIf(Chromium.missing)("a long list has pages, and Back returns to the previous one", async (t) => {
  const { operator } = ui.cluster;
  const machines = Array.from({ length: 60 }, (_, index) => ({ hostname: `rack-${index + 1}` }));
  await operator.maintenance.add({ start: new Date("2100-02-01"), machines });
  t.teardown(() => operator.maintenance.remove(machines).then(() => {}));
  const tab = await ui.open(t, "/maintenance?schedule.q=rack&schedule.sort=host");
  await tab.shows("1–50 of 60");
  await tab.page.getByRole("button", { name: "Next" }).click();
  await tab.shows("51–60 of 60");
  t.regex(await rowsOf(tab).last().innerText(), /^rack-60\b/);
  await tab.page.goBack();
  await tab.shows("1–50 of 60");
});

test.serial.skipIf(Chromium.missing)("each page shows its objects and hostile text as text, meets WCAG AA, and fits a narrow window", async (t) => {
  const { shop, attacker, plainId, hostileId } = await filledCluster();
  const tab = await ui.open(t, "/");
  const { page } = tab;
  const pages: Record<string, (string | RegExp)[][]> = {
    "/tasks": [
      ["web-1", "Running", "shop", "plain", "64 MiB"],
      [MARKUP, ID_MARKUP, "Running"],
    ],
    "/agents": [["plain", "Active", "1.5 of 4"], [ID_MARKUP]],
    [`/agents/${plainId}`]: [["db-1"], ["notes", "db", "64 MiB", "Idle"]],
    [`/agents/${hostileId}`]: [[MARKUP], [ID_MARKUP, "Dynamic"]],
    "/frameworks": [
      ["shop", "Active", "192 MiB"],
      [MARKUP, ID_MARKUP],
    ],
    [`/frameworks/${shop.id}`]: [["web-2"]],
    [`/frameworks/${attacker.id}`]: [[MARKUP, ID_MARKUP]],
    "/roles": [["shop", "1.5 of 2"], [ID_MARKUP]],
    "/reservations": [["plain", "db", "64 MiB"], [ID_MARKUP]],
    "/reservations?tab=volumes": [["plain", "notes"]],
    "/maintenance": [[MARKUP, "Scheduled", "2100-01-0", "2h"]],
    "/leadership": [["m1", "Start"]],
    "/history": [
      ["maintenance.schedule", MARKUP, "127.0.0.1"],
      ["role.quota", "shop"],
    ],
    "/history?q=shop&hours=1": [["role.quota", "shop"]],
  };
  for (const [path, rows] of Object.entries(pages)) {
    await page.setViewportSize({ width: 1360, height: 860 });
    await page.goto(`/ui${path}`);
    for (const texts of rows)
      await rowsOf(tab, ...texts)
        .first()
        .waitFor();
    await tab.loaded();
    t.is(await page.locator("main img, [onload], [onerror], a[href^=javascript]").count(), 0, path);
    t.deepEqual(await tab.accessibilityViolations(), [], path);
    t.deepEqual(await tab.clippedParts(), [], path);
    await page.setViewportSize({ width: 360, height: 700 });
    t.is(await page.evaluate("document.documentElement.scrollWidth"), 360, path);
  }
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByRole("link", { name: "Roles and quota" }).click();
  await rowsOf(tab, ID_MARKUP).getByRole("link").click();
  await rowsOf(tab, MARKUP, "Running").waitFor();
  t.is(await rowsOf(tab).count(), 1);
});

test.serial.skipIf(Chromium.missing)("small weights and reservations keep their digits, and Roles is a table on a laptop", async (t) => {
  const { plainId } = await filledCluster();
  await run("weight", "set", "tiny", "0.004");
  await run("reserve", plainId, "cpus:0.005;mem:1500", "--role=tiny");
  await ui.cluster.operator.setQuota("tiny", { guarantees: { cpus: 0.005, mem: 1500 }, limits: { cpus: 0.125, mem: 1800, disk: 1800 } });
  const tab = await ui.open(t, "/roles", { viewport: { width: 1280, height: 800 } });
  t.regex(await rowsOf(tab, "tiny").innerText(), /\b0\.004\s.*CPU\s0\.005\s/s);
  await tab.page.evaluate(`document.documentElement.style.setProperty("--font", "DejaVu Sans, monospace")`);
  await tab.page.evaluate("new Promise(requestAnimationFrame).then(() => new Promise(requestAnimationFrame))");
  t.not(await tab.page.locator(".table-scroll").getAttribute("data-layout"), "stacked");
});

test.serial.skipIf(Chromium.missing)("the list of shortcuts is visible in a narrow window", async (t) => {
  const { page } = await ui.open(t, "/", { viewport: { width: 700, height: 800 } });
  await page.keyboard.press("?");
  await page.getByRole("dialog", { name: "Keyboard shortcuts" }).getByRole("button", { name: "Close" }).click();
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByRole("button", { name: "Keyboard shortcuts" }).click();
  await t.notThrowsAsync(page.getByRole("dialog").waitFor());
});

test.serial.skipIf(Chromium.missing)("a framework's page explains why it gets no offers", async (t) => {
  const { shop } = await filledCluster();
  const tab = await ui.open(t, `/frameworks/${shop.id}`);
  await shop.session.suppress();
  await tab.shows("The framework suppressed offers");
  await ui.cluster.operator.setQuota("shop", { guarantees: {}, limits: { cpus: 1.5 } });
  void shop.launch([commandTask({ id: "waiting", command: "true", cpus: 3 })]);
  await tab.shows(/The quota limit of role shop allows no more cpus|The framework declined these resources/);
  await t.notThrowsAsync(tab.page.locator(".reasons").getByRole("link", { name: "plain" }).waitFor());
});

test.serial.skipIf(Chromium.missing)("the keyboard alone opens a page and kills a task, and Escape cancels", async (t) => {
  const { shop } = await filledCluster();
  const tab = await ui.open(t, "/");
  const { page } = tab;
  await page.keyboard.type("gt");
  const kill = rowsOf(tab, "web-2").getByRole("button", { name: "Kill" }).first();
  await kill.press("Enter");
  await page.getByRole("dialog", { name: "Kill web-2?" }).waitFor();
  t.deepEqual(await tab.accessibilityViolations(), []);
  await page.keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  t.is((await ui.cluster.operator.task("web-2")).record?.kill, undefined);

  await kill.and(page.locator(":focus")).press("Enter");
  await page.getByRole("dialog").waitFor();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await shop.until("web-2", "TASK_KILLED");
  await rowsOf(tab, "web-2").waitFor({ state: "detached" });
});

test.serial.skipIf(Chromium.missing)("a confirmation outlasts its row, and shows why an action or a page is refused", async (t) => {
  const { shop } = await filledCluster();
  const tab = await ui.open(t, "/tasks");
  const { page } = tab;
  const refusal = { status: 403, json: { code: "refused", message: "'eve' may not do this" } };
  await page.route(/killTask|listRoles/, (route) => route.fulfill(refusal));
  await rowsOf(tab, "web-1").getByRole("button", { name: "Kill" }).click();
  await shop.kill("web-1");
  await shop.until("web-1", "TASK_KILLED");
  const witness = await ui.open(t, "/tasks?state=TASK_KILLED");
  await rowsOf(witness, "web-1").waitFor();

  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Kill" }).click();
  t.is(await dialog.getByRole("alert").innerText(), "'eve' may not do this.");
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await rowsOf(tab, "web-1").waitFor({ state: "detached" });
  await navigate(tab, "Roles and quota");
  await tab.shows("You do not have permission to see this");
});

test.serial.skipIf(Chromium.missing)("an agent is drained, and the drain is undone", async (t) => {
  const { shop, plainId } = await filledCluster();
  const tab = await ui.open(t, `/agents/${plainId}`);
  const { page } = tab;
  const agent = async () => (await ui.cluster.operator.agents()).find(({ id }) => id === plainId)!;
  async function drain(deadline: string): Promise<void> {
    await page.getByRole("button", { name: "Drain", exact: true }).click();
    await page.getByLabel("Kill the remaining tasks").selectOption({ label: deadline });
    await page.getByLabel("Wait for services").setChecked(deadline !== "Immediately");
    await page.getByRole("dialog").getByRole("button", { name: "Drain" }).click();
  }

  await drain("After 1 hour");
  await tab.shows("Waits for services");
  await tab.shows(/Waiting for \d tasks? to move/);
  await navigate(tab, "Maintenance");
  await rowsOf(tab, "plain", "Draining", "shop").getByRole("link", { name: "plain" }).click();
  await tab.confirm("Cancel drain");
  await tab.shows("Deactivated");
  t.is((await agent()).drainState, undefined);
  t.is(shop.states("db-1").at(-1), "TASK_RUNNING");

  await drain("Immediately");
  await shop.until("db-1", "TASK_KILLED");
  await tab.shows("No tasks are left");
  await tab.confirm("Activate");
  t.like(await agent(), { drainState: undefined, record: { deactivated: false } });
});

test.serial.skipIf(Chromium.missing)("the chosen theme overrides the system's, and is remembered", async (t) => {
  const { page } = await ui.open(t, "/", { colorScheme: "light" });
  const background = () => page.evaluate("getComputedStyle(document.body).backgroundColor");
  const light = await background();
  await page.getByLabel("Theme").selectOption("dark");
  const dark = await background();
  t.not(dark, light);
  await page.reload();
  t.is(await background(), dark);
});
