/** The pages of services and cron in Chromium, on a secured cluster. The browser calls the frameworks across origins. */
import { writeFileSync } from "node:fs";
import test from "ava";
import { ApiClient } from "../../../src/sdk/index.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { Chromium } from "../chromium.ts";
import { browserTenants, follow, HOSTILE, statusOf } from "../tenants.ts";
import { usageDay } from "../usage-day.ts";

const inBrowser = test.serial.skipIf(Chromium.missing);
const WEB = { id: "/shop/web", cmd: `sleep 600 # ${HOSTILE}`, cpus: 0.1, mem: 32, labels: { note: HOSTILE }, env: { KEY: "first-secret" } };
let site;
let services;
let cron;

test.before(async () => {
  if (Chromium.missing) return;
  site = await browserTenants(2);
});
test.after.always(() => site?.[Symbol.asyncDispose]());

async function identityFlags(name: string): Promise<string[]> {
  writeFileSync(site.file(`${name}.token`), await site.admin("token", "create", "framework", name, "--role=%"));
  return [`--token=${site.file(`${name}.token`)}`, `--identity=${site.file(name)}`];
}

async function asBob(name: string, method: string, path: string, body?): Promise<any> {
  const client = new ApiClient({ name, operator: site.operator, identity: site.file("bob"), timeoutMs: WAIT_TIMEOUT_MS });
  return (await client.call({ method, path: `/mesarch/v1/${path}`, body })).body;
}
const web = () => asBob("services", "GET", "services/shop/web");
const settled = () => eventually("the rollout's end", async () => (await web()).status === "running");

inBrowser("the pages say how to start a framework that has never run, and how to define the first service and job", async (t) => {
  const tab = await site.open(t, "bob", "services");
  await tab.shows("The services framework is not set up");
  await tab.shows("mesarch service serve");
  await tab.page.goto(`${site.origins[0]}/ui/cron`);
  await tab.shows("The cron framework is not set up");
  t.deepEqual(await tab.accessibilityViolations(), []);

  services = await startServices(site.cluster, ...(await identityFlags("services")));
  cron = await startCron(site.cluster, ...(await identityFlags("cron")));
  await Promise.all([asBob("services", "GET", "services"), asBob("cron", "GET", "jobs")]);
  await site.published("services", "cron");
  await tab.shows("The cron framework has a new address");
  await follow(tab, "load this page again");
  await tab.shows("mesarch cron apply FILE");
  t.true(
    tab.problems.splice(0).every((problem) => problem.includes(`:${cron.port}/`)),
    "only the calls to the new address were blocked",
  );
  await tab.page.getByRole("link", { name: "Services" }).click();
  await tab.shows("mesarch service apply FILE");
});

inBrowser("a service is listed, shown with its instances and its fields as text, and scaled", async (t) => {
  await asBob("services", "PUT", "services", WEB);
  await asBob("services", "PUT", "services", { ...WEB, id: "/idle", instances: 0 });
  await settled();
  const tab = await site.open(t, "bob", "services");
  const { page } = tab;
  await tab.shows("/idle");
  t.deepEqual(await tab.accessibilityViolations(), []);
  await page.getByLabel("Search services").fill("SHOP");
  await page.getByRole("link", { name: "/idle" }).waitFor({ state: "detached" });
  await follow(tab, "/shop/web");
  await page.getByRole("button", { name: "Scale" }).click();
  await page.getByRole("dialog").getByLabel("Instances").fill("2");
  await page.getByRole("dialog").getByRole("button", { name: "Scale" }).click();
  await page.getByRole("group", { name: "Ready" }).getByText("2 of 2").waitFor();
  t.is((await web()).counts.running, 2);
  await follow(tab, "Definition");
  await tab.unfold();
  await tab.shows(`note=${HOSTILE}`);
  await follow(tab, "Instances");
  await follow(tab, "/shop/web #1");
  await page.getByRole("list", { name: "Timeline" }).getByText("Running").waitFor();
});

inBrowser("a service's page links to its routes, and says why one does not work", async (t) => {
  await settled();
  await site.admin("route", "grant", "add", "shop.example", "bob");
  await asBob("services", "PUT", "services", { ...WEB, instances: 2, routes: [{ host: "shop.example", path: "/cart" }] });
  const tab = await site.open(t, "bob", "services/shop/web");
  await tab.shows("no ingress serves HTTP");
  t.is(await tab.page.getByRole("link", { name: "shop.example" }).getAttribute("href"), "http://shop.example/cart");
  t.deepEqual(await tab.accessibilityViolations(), []);
});

inBrowser("a day of usage has summaries, gaps, a shared cursor and numbered rollouts, in each period", async (t) => {
  await settled();
  const tab = await site.open(t, "bob", "services/shop/web");
  const { page } = tab;
  const { version } = await web();
  const endMs = Date.parse(version) + 60_000;
  const rollouts = [
    { at: endMs - 9 * 3_600_000, version: HOSTILE },
    { at: Date.parse(version), version },
  ];
  await page.route("**/v1/usage/*", (route) => route.fulfill({ json: usageDay(endMs, rollouts) }));
  await follow(tab, "Usage");
  const chart = (name) => page.getByRole("group", { name, exact: true });
  await chart("Memory").getByText("64 MiB reserved").waitFor();
  await chart("Errors").getByText("peak 6/s").waitFor();
  const rows = page.getByRole("table", { name: "rollouts" }).locator("tbody tr");
  t.regex(await rows.first().innerText(), /^2\s.*routes.*shop\.example/s);
  t.true((await rows.last().innerText()).includes(HOSTILE));

  const pointAt = async (interval) => {
    const area = chart("CPU").locator(".u-over");
    await area.hover({ position: { x: ((await area.boundingBox()).width * (interval + 0.5)) / 288, y: 20 } });
  };
  await pointAt(180);
  await chart("Errors").locator("strong").getByText("6/s").waitFor();
  t.is(await page.locator(".u-cursor-x:not(.u-off)").count(), 5);
  await pointAt(85);
  await chart("Requests").getByText("Not measured").waitFor();
  t.deepEqual([await tab.accessibilityViolations(), await tab.clippedParts()], [[], []]);

  await page.getByLabel("Period").selectOption("Last hour");
  await chart("Errors").getByText("peak 0.1/s").waitFor();
  t.regex((await rows.allInnerTexts()).join("|"), /^2\s[^|]*$/);
});

inBrowser("the drain dialog names the services that need the agent", async (t) => {
  await settled();
  const tab = await site.open(t, "otto", `agents/${(await web()).instances[0].agentId}`);
  await tab.page.getByRole("button", { name: "Drain", exact: true }).click();
  await tab.shows(/\/shop\/web would have \d of 2 ready, and needs 2/);
  t.deepEqual(await tab.accessibilityViolations(), []);
});

inBrowser("a rollout that is stuck shows why, and is rolled back", async (t) => {
  await settled();
  const tab = await site.open(t, "bob", "services/shop/web");
  await asBob("services", "PUT", "services", { ...WEB, instances: 2, cpus: 999, labels: { note: `${HOSTILE}2` }, env: { KEY: "second-secret" } });
  await tab.shows("Rollout in progress");
  await tab.shows("0 of 2 instances");
  await tab.shows("Why is this waiting?");
  await tab.shows("No agent fits");
  t.deepEqual(await tab.accessibilityViolations(), []);
  await follow(tab, "Versions");
  await tab.shows("cpus: 0.1 → 999");
  await tab.shows("env.KEY");
  t.notRegex(await tab.page.content(), /-secret/);
  await tab.confirm("Roll back");
  await tab.page.getByText("Rollout in progress").first().waitFor({ state: "detached" });
  t.like(await web(), { app: { cpus: 0.1, instances: 2 } });

  await tab.page.getByRole("row", { name: "The oldest stored version" }).getByRole("button", { name: "Restore" }).click();
  await tab.page.getByRole("dialog").getByRole("button", { name: "Restore" }).click();
  await eventually("the version without routes", async () => (await web()).app.routes === undefined);
  t.is((await web()).app.instances, 2);
});

inBrowser("a canary shows the requests of both versions side by side, and is promoted", async (t) => {
  const view = () => asBob("services", "GET", "services/trial");
  const release = (cmd) => asBob("services", "PUT", "services", { id: "/trial", cmd, cpus: 0.1, mem: 32, minReadySeconds: 0, canary: {} });
  const untilRunning = () => eventually("the rollout's end", async () => (await view()).status === "running");
  await release("sleep 600").then(untilRunning);
  await release("sleep 601");
  await eventually("a ready canary", async () => (await view()).canary.state === "waiting");
  const tab = await site.open(t, "bob", "services/trial");
  await tab.shows("The canary waits for its promotion");

  // This cluster has no ingress that could count requests.
  const requests = { canary: { requests: 200, errors: 2, unanswered: 1 }, earlier: { requests: 400, errors: 0, unanswered: 0 } };
  const outcomes = { canary: { attempts: 230, responses: 199, open: 0 }, earlier: { attempts: 400, responses: 400, open: 0 } };
  await tab.page.route("**/mesarch/v1/**/trial*", async (route) => {
    const response = await route.fetch();
    const json = await response.json();
    await route.fulfill({ response, json: json.canary ? { ...json, canary: { ...json.canary, requests, outcomes } } : json });
  });
  await tab.page.getByRole("group", { name: "Canary", exact: true }).getByText("3 of 200 requests").waitFor();
  await tab.page.getByRole("group", { name: "Earlier version" }).getByText("0 of 400 requests").waitFor();
  await tab.shows("31 without a response so far");
  t.deepEqual([await tab.accessibilityViolations(), await tab.clippedParts()], [[], []]);
  await tab.page.unrouteAll({ behavior: "wait" });

  await tab.confirm("Promote");
  await untilRunning();
  t.like(await view(), { app: { cmd: "sleep 601" }, counts: { ready: 1, updated: 1 } });
  await tab.page.close();
  await asBob("services", "DELETE", "services/trial");
});

inBrowser("a job shows its next and past runs, and is run, paused and resumed", async (t) => {
  const job = { name: "report", command: `echo ran # ${HOSTILE}`, description: HOSTILE, schedule: "0 3 29 2 *", cpus: 0.1, mem: 32, disk: 0 };
  await asBob("cron", "PUT", "jobs", job);
  const tab = await site.open(t, "bob", "cron");
  await tab.shows("0 3 29 2 *");
  await follow(tab, "report");
  await tab.unfold();
  await tab.shows(job.command);
  await tab.shows("No run has ended yet");
  const nextRuns = tab.page.locator("section", { hasText: "Next runs" });
  t.is(await nextRuns.locator("time[datetime$='-02-29T03:00:00.000Z']").count(), 5);
  await tab.confirm("Run now");
  await tab.page.getByRole("table", { name: "past runs" }).getByText("Succeeded").waitFor();
  t.like(await asBob("cron", "GET", "jobs/report"), { successCount: 1, history: [{ trigger: "manual" }] });
  t.deepEqual(await tab.accessibilityViolations(), []);
  await tab.confirm("Pause");
  await tab.shows("None while the job is paused.");
  await tab.confirm("Resume");
  await nextRuns.locator("time").first().waitFor();
  await follow(tab, "Logs");
  await tab.page.getByRole("log").getByText("ran").waitFor();
});

inBrowser("a crash loop heads the overview and the list, and is in the status and the metrics", async (t) => {
  await asBob("services", "PUT", "services", { id: "/zebra", cmd: "exit 3", cpus: 0.1, mem: 32, backoffSeconds: 300 });
  const tab = await site.open(t, "bob", "");
  await tab.page
    .getByRole("list", { name: "Needs attention" })
    .getByText(/keeps failing.*status 3/)
    .waitFor();
  await tab.shows("mesarch service status /zebra");
  t.deepEqual([await tab.accessibilityViolations(), await tab.clippedParts()], [[], []]);
  await tab.page.goto(`${site.origins[0]}/ui/services`);
  t.regex(await tab.page.locator("tbody tr").first().innerText(), /zebra\s+Failing.*status 3/s);
  t.deepEqual(await tab.clippedParts(), []);

  const status = (...flags) => site.cluster.command("status", "-o", "json", `--identity=${site.file("bob")}`, ...flags);
  const [plain, strict] = await Promise.all([status(), status("--workloads")]);
  const printed = JSON.parse(plain.out);
  t.like(printed.workloads.services.workloads, [{ name: "/zebra", health: { state: "failing" } }]);
  t.like(
    printed.problems.find(({ kind }) => kind === "service"),
    { subject: "/zebra", commands: ["mesarch service status /zebra"] },
  );
  t.deepEqual([plain.code, strict.code], [printed.status.warnings.length === 0 ? 0 : 5, 5]);
  const admin = new ApiClient({ name: "services", operator: site.operator, identity: site.file("ann"), timeoutMs: WAIT_TIMEOUT_MS });
  t.regex((await admin.call({ path: "/metrics" })).body, /^mesarch_service_health{service="\/zebra",state="failing"} 1$/m);
  await asBob("services", "DELETE", "services/zebra?force=true");
});

inBrowser("a secret is set, and a service that uses it shows its logs and events, and is suspended, resumed and restarted", async (t) => {
  const tab = await site.open(t, "bob", "secrets");
  const { page } = tab;
  await page.getByRole("button", { name: "Set secret" }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("db/word");
  await page.getByRole("dialog").getByLabel("Value").fill(HOSTILE);
  await page.getByRole("dialog").getByRole("button", { name: "Set secret" }).click();
  await page.getByRole("cell", { name: "db/word" }).waitFor();

  const cmd = `echo "$WORD"; echo oops >&2; exec sleep 600`;
  const inputs = { secrets: { word: { source: "db/word" } }, env: { WORD: { secret: "word" } }, templates: [{ path: "a.conf", text: "a" }] };
  await asBob("services", "PUT", "services", { id: "/talk", cmd, instances: 2, cpus: 0.1, mem: 32, ...inputs });
  await page.goto(`${site.origins[0]}/ui/services/talk?tab=logs`);
  for (const line of [`#0 | ${HOSTILE}`, `#1 | ${HOSTILE}`, "#1 | oops"]) await page.getByRole("log").getByText(line).waitFor();
  await follow(tab, "Instances");
  await follow(tab, "/talk #1");
  await tab.unfold();
  t.is(await page.locator("dd pre").innerText(), cmd);
  await follow(tab, "‹ /talk");
  await follow(tab, "Usage");
  await page.getByRole("group", { name: "Memory" }).getByText("64 MiB reserved").waitFor();
  // The use of the processor is a rate, so it needs one more sample.
  await page.getByRole("group", { name: "CPU" }).waitFor();
  t.deepEqual(await page.locator(".metric h3").allInnerTexts(), ["CPU", "Memory", "Instances"]);
  await follow(tab, "Errors");
  await page.getByText("It is not known whether requests have failed.").waitFor();
  await follow(tab, "Events");
  for (const [action, event] of [
    ["Suspend", "scaled from 2 to 0"],
    ["Resume", "scaled from 0 to 2"],
    ["Restart", "restarted"],
  ]) {
    await tab.confirm(action);
    await page.getByRole("cell", { name: `${event} by bob` }).waitFor();
  }
  t.deepEqual([await tab.accessibilityViolations(), await tab.clippedParts()], [[], []]);
  await asBob("services", "DELETE", "services/talk?force=true");
});

inBrowser("an autoscaled service shows its range and target, and is scaled and resumed only within the range", async (t) => {
  const app = { id: "/elastic", cmd: "exec sleep 600", cpus: 0.1, mem: 32, autoscale: { min: 1, max: 3, cpuPercent: 70 } };
  await asBob("services", "PUT", "services", app);
  const tab = await site.open(t, "bob", "services");
  const { page } = tab;
  await tab.shows("autoscaled, 1 to 3");
  await follow(tab, "/elastic");
  const stat = (name) => page.getByRole("group", { name, exact: true });
  await stat("Ready").getByText("1 of 1").waitFor();
  t.regex(await stat("Autoscaling").innerText(), /1 to 3\s+CPU .*, target 70%/);
  await page.getByRole("button", { name: "Scale" }).click();
  await tab.shows("It is autoscaled between 1 and 3 instances");
  const field = page.getByRole("dialog").getByLabel("Instances");
  t.deepEqual([await field.getAttribute("min"), await field.getAttribute("max")], ["1", "3"]);
  await field.fill("3");
  await page.getByRole("dialog").getByRole("button", { name: "Scale" }).click();
  await stat("Ready").getByText("3 of 3").waitFor();
  t.deepEqual([await tab.accessibilityViolations(), await tab.clippedParts()], [[], []]);

  await tab.confirm("Suspend");
  await tab.shows("Paused while the service is suspended");
  await asBob("services", "PUT", "services?force=true", { ...app, instances: 0, autoscale: { ...app.autoscale, max: 2 } });
  await stat("Autoscaling").getByText("1 to 2").waitFor();
  await tab.confirm("Resume");
  await stat("Ready").getByText("2 of 2").waitFor();
  await asBob("services", "DELETE", "services/elastic?force=true");
});

inBrowser("a viewer sees no secrets and cannot act, an operator can only stop, and another tenant sees nothing", async (t) => {
  const buttons = ({ page }) => page.locator(".page-header").getByRole("button").allTextContents();
  const vic = await site.open(t, "vic", "services/shop/web?tab=versions");
  await vic.shows("cpus: 0.1 → 999");
  t.is(await vic.page.locator("main").getByRole("button").count(), 0);
  t.notRegex(await vic.page.content(), /-secret/);
  await vic.page.goto(`${site.origins[0]}/ui/cron/report`);
  await vic.shows("Past runs");
  t.deepEqual(await buttons(vic), []);
  t.is(await statusOf(vic, "PUT", `${services.url}/mesarch/v1/scale/shop/web?instances=0`), 403);
  t.is(await statusOf(vic, "POST", `https://127.0.0.1:${cron.port}/mesarch/v1/jobs/report/runs`), 403);

  const otto = await site.open(t, "otto", "services/shop/web");
  await otto.shows("Each instance");
  t.deepEqual(await buttons(otto), ["Suspend", "Scale"]);

  const eve = await site.open(t, "eve", "services");
  await eve.shows("No services");
  for (const [path, text] of [
    ["services/shop/web", "Not found"],
    ["cron", "No jobs"],
    ["cron/report", "Not found"],
  ]) {
    await eve.page.goto(`${site.origins[0]}/ui/${path}`);
    await eve.shows(text!);
  }
  t.is(await statusOf(eve, "GET", `${services.url}/mesarch/v1/pages/versions/shop/web`), 404);
});

inBrowser("a service's page survives the serving master and the active instance, and marks its data while none is active", async (t) => {
  await settled();
  const standby = await startServices(site.cluster, `--identity=${site.file("services")}`);
  const { leader } = await site.operator.status();
  const serving = site.cluster.masters.findIndex(({ name }) => name === leader);
  const tab = await site.open(t, "bob", "services/shop/web?tab=usage", serving);
  const { page } = tab;
  // The page may connect only to the addresses that its master knew when it was loaded.
  await eventually("the standby's address", async () => (await page.reload())!.headers()["content-security-policy"].includes(standby.url));
  const preflight = { method: "OPTIONS", headers: { origin: site.origins[serving] } };
  await eventually("the standby to know this master", async () => (await page.request.fetch(standby.url, preflight)).status() === 204);
  const instances = page.getByRole("group", { name: "Instances", exact: true });
  await instances.locator("canvas").waitFor();
  await page.evaluate("window.isSamePage = true");
  await site.cluster.kill(services.process, site.cluster.masters[serving]);
  await asBob("services", "PUT", "scale/shop/web?instances=3");
  await page.getByRole("group", { name: "Ready" }).getByText("3 of 3").waitFor();
  await instances.locator("strong").getByText("3", { exact: true }).waitFor();
  await site.cluster.kill(standby.process);
  await tab.shows("The services framework is not running");
  await tab.shows("This page shows its last known state.");
  await tab.shows("3 of 3");
  t.true(await instances.locator("canvas").isVisible());
  t.true(await page.evaluate("window.isSamePage"));
});
