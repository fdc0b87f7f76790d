/** The views and actions of each kind of user on a secured cluster. */
import test, { type ExecutionContext } from "ava";
import type { Browser } from "playwright-core";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { DRILL_PATH } from "../../../src/core/model/browser/drill-stream.ts";
import { commandTask } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import type { TestScheduler } from "../../support/test-scheduler.ts";
import { Chromium, launchChromium, Tab } from "../chromium.ts";
import { TASK_USER } from "../tenants.ts";
import { connectionOf, navigate, PATIENT_MASTER, rowsOf } from "../ui-cluster.ts";

let secured: Awaited<ReturnType<typeof tenantCluster>>;
let browser: Browser;
let httpPorts: number[];
let shop: TestScheduler;

test.before(async () => {
  if (Chromium.missing) return;
  httpPorts = await freePorts(2);
  secured = await tenantCluster({ masters: 2, masterFlags: [...PATIENT_MASTER, "--allow-drills"], clusterOptions: { httpPorts } });
  const identity = await secured.login("framework", "shop", `--user=${TASK_USER}`);
  shop = await secured.cluster.scheduler({ name: "shop", identity, user: TASK_USER });
  await shop.launch(["web-1", "web-2"].map((id) => commandTask({ id, name: id, command: "sleep 3600" })));
  await shop.untilAll(["web-1", "web-2"], "TASK_RUNNING");
  browser = await launchChromium();
});
test.after.always(async () => {
  await browser?.close();
  await secured?.[Symbol.asyncDispose]();
});

/** Logs in on the leader's page. */
async function openAs(t: ExecutionContext, kind: string, name: string): Promise<Tab> {
  const { leader } = await secured.operator.status();
  const baseURL = `https://127.0.0.1:${httpPorts[secured.cluster.masters.findIndex((master) => master.name === leader)]}`;
  await secured.login(kind, name);
  // A link works only at the master that created it, which is a standby if the leader is slow to respond.
  const link = await eventually("a link to the leader", async () => {
    const url = new URL((await secured.as(name, "ui")).out.trim());
    return url.origin === baseURL && url;
  });
  const tab = await Tab.forTest(t, browser, { baseURL, ignoreHTTPSErrors: true });
  await tab.page.goto(`/ui/${link.hash}`);
  await tab.page.getByRole("group", { name: "Account" }).getByText(name).waitFor();
  await connectionOf(tab).getByText("Live").waitFor();
  return tab;
}

const actionsOf = ({ page }: Tab): Promise<string[]> => page.locator("main [aria-haspopup=dialog]").allInnerTexts();

test.serial.skipIf(Chromium.missing)("a viewer sees the cluster, is offered no action, and cannot start a drill", async (t) => {
  const tab = await openAs(t, "viewer", "vera");
  await navigate(tab, "Tasks");
  await rowsOf(tab, "web-1", "Running").waitFor();
  t.deepEqual(await actionsOf(tab), []);
  await rowsOf(tab, "web-1").getByRole("link", { name: "a1" }).click();
  await tab.shows("Allocated resources");
  t.deepEqual(await actionsOf(tab), []);
  for (const title of ["Leadership", "Drills"]) {
    await navigate(tab, title);
    t.deepEqual(await actionsOf(tab), [], title);
  }
  await tab.shows("Only an admin may run it");

  const { token } = JSON.parse(await tab.page.evaluate(`localStorage.getItem("mesarch.session")`));
  for (const port of httpPorts) {
    const post = (headers: Record<string, string>) =>
      tab.page.request.post(`https://127.0.0.1:${port}${DRILL_PATH}`, { data: { kind: "handover" }, headers });
    t.is((await post({ Authorization: `Bearer ${token}` })).status(), 403);
    t.is((await post({})).status(), 401);
  }
});

test.serial.skipIf(Chromium.missing)("a framework's user does not see the tasks of another framework", async (t) => {
  const tab = await openAs(t, "framework", "blog");
  await navigate(tab, "Tasks");
  await tab.shows("No active tasks");
  await tab.page.goto(`/ui/frameworks/${shop.id}`);
  await tab.shows("There is no framework with this id, or you may not see it.");
  t.pass();
});

test.serial.skipIf(Chromium.missing)("an admin runs a drill with the rights of the session, and a viewer reads its report", async (t) => {
  const tab = await openAs(t, "admin", "alice");
  await navigate(tab, "Drills");
  await tab.confirm("Run handover drill");
  await tab.shows(/^(Held|Missed)$/);
  await tab.shows("0 lost, 0 killed, 0 restarted, 0 duplicated");
  const drill = (await secured.operator.frameworks()).find(({ record }) => record?.info?.name === "mesarch drill");
  t.is(drill?.record?.principal, "alice");

  const viewer = await openAs(t, "viewer", "victor");
  await navigate(viewer, "Drills");
  await viewer.page.getByRole("table", { name: "reports" }).getByRole("link", { name: "Show" }).click();
  await viewer.shows("0 lost, 0 killed, 0 restarted, 0 duplicated");
  t.deepEqual(await viewer.accessibilityViolations(), []);
});

test.serial.skipIf(Chromium.missing)("an operator stays logged in and kills a task after the master that served the page is killed", async (t) => {
  const tab = await openAs(t, "operator", "otto");
  await navigate(tab, "Leadership");
  t.deepEqual(await actionsOf(tab), []);
  const { leader } = await secured.operator.status();
  await secured.cluster.kill(secured.cluster.masters.find(({ name }) => name === leader)!);
  await connectionOf(tab).filter({ hasText: "Live", hasNotText: leader }).waitFor();
  await tab.shows(`Failover from ${leader} to`);
  await navigate(tab, "Tasks");
  await rowsOf(tab, "web-2").getByRole("button", { name: "Kill" }).click();
  await tab.page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
  await shop.until("web-2", "TASK_KILLED");
});
