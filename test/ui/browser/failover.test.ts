/** Open pages while masters fail, and the pages that cause and explain failovers. */
import { readFile } from "node:fs/promises";
import test from "ava";
import { DRILL_PATH } from "../../../src/core/model/browser/drill-stream.ts";
import { commandTask } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { Member } from "../../support/clusters/process-cluster.ts";
import { Chromium, type Tab } from "../chromium.ts";
import { connectionOf, navigate, rowsOf, UiCluster } from "../ui-cluster.ts";

let ui: UiCluster;

test.before(async () => {
  if (!Chromium.missing) ui = await UiCluster.start({ masters: 3, agents: 1, masterFlags: ["--allow-drills"] });
});
test.serial.beforeEach(() => ui?.heal());
test.after.always(() => ui?.[Symbol.asyncDispose]());

async function roles(): Promise<{ leader: Member; standby: Member }> {
  const leader = await ui.cluster.leader();
  return { leader, standby: ui.cluster.masters.find((master) => master !== leader)! };
}

/** Marks the document. The returned function checks whether it is still the same one. */
async function markDocument({ page }: Tab): Promise<() => Promise<boolean>> {
  await page.evaluate("window.marked = true");
  return () => page.evaluate("window.marked === true");
}

async function movedFrom(tab: Tab, master: Member): Promise<void> {
  await connectionOf(tab).filter({ hasText: "Live", hasNotText: master.name }).waitFor();
}

const sleeper = (id: string) => commandTask({ id, name: id, command: "sleep 3600" });

test.serial.skipIf(Chromium.missing)("a page continues from another master when the leader that served it is killed", async (t) => {
  const { leader } = await roles();
  const scheduler = await ui.cluster.scheduler();
  await scheduler.launch([sleeper("before")]);
  const tab = await ui.open(t, "/tasks", { master: leader });
  const isSameDocument = await markDocument(tab);
  await rowsOf(tab, "before", "Running").waitFor();

  await ui.cluster.kill(leader);
  await movedFrom(tab, leader);
  await scheduler.launch([sleeper("after")]);
  await rowsOf(tab, "after", "Running").getByRole("button", { name: "Kill" }).click();
  await tab.page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
  await scheduler.until("after", "TASK_KILLED");

  await navigate(tab, "Leadership");
  const next = await ui.cluster.leader();
  await tab.shows(`Failover from ${leader.name} to ${next.name}`);
  await tab.page
    .getByRole("group", { name: `Lane of ${leader.name}` })
    .getByText("not running")
    .waitFor();
  await tab.page
    .getByRole("group", { name: `Lane of ${next.name}` })
    .getByRole("link", { name: /^Crash/ })
    .waitFor();
  const phases = tab.page.getByRole("list", { name: "Phases" });
  await phases.getByText("Agents confirm", { exact: true }).waitFor();
  t.regex(await phases.innerText(), /^Detection.*\d m?s.*Election.*Takeover.*Agents confirm/s);
  t.true(await isSameDocument());
});

test.serial.skipIf(Chromium.missing)("a page leaves a master that hangs", async (t) => {
  const { standby } = await roles();
  const tab = await ui.open(t, "/frameworks", { master: standby });
  standby.kill("SIGSTOP");
  t.teardown(() => standby.kill("SIGCONT"));
  await movedFrom(tab, standby);
  await ui.cluster.scheduler({ name: "newcomer" });
  await rowsOf(tab, "newcomer", "Active").waitFor();
  t.pass();
});

test.serial.skipIf(Chromium.missing)("data is marked while there is no leader or no master, and recovers without a reload", async (t) => {
  const { cluster } = ui;
  const { leader, standby } = await roles();
  const tab = await ui.open(t, "/", { master: standby });
  const isSameDocument = await markDocument(tab);

  cluster.etcd.members[0]!.kill("SIGKILL");
  await cluster.kill(leader);
  await tab.shows("The cluster has no leader");
  await navigate(tab, "Agents");
  await rowsOf(tab, "agent-1", "Registered").waitFor();

  await cluster.kill(...cluster.masters.filter(({ running }) => running));
  await tab.shows("No master responds");
  t.is(await rowsOf(tab, "agent-1").count(), 1);
  t.deepEqual(await tab.accessibilityViolations(), []);

  // A master that is starting does not know the page's origin yet, so the page tries the next one.
  tab.expectedErrors = /blocked by CORS policy/;
  await ui.heal();
  await rowsOf(tab, "agent-1", "Active").waitFor();
  await tab.page.getByText("No master responds").waitFor({ state: "detached" });
  t.true(await isSameDocument());
});

test.serial.skipIf(Chromium.missing)("the leader steps down after a confirmation, and the timeline selects a failover", async (t) => {
  const { leader } = await roles();
  const tab = await ui.open(t, "/leadership", { master: leader });
  await tab.confirm("Step down");
  await tab.shows(`Failover from ${leader.name} to`);
  const handover = await eventually("the record of the handover", async () => {
    const [newest] = await ui.cluster.operator.leaderHistory();
    return newest?.previousMaster === leader.name && newest.master !== leader.name && newest;
  });
  t.like(handover, { cause: "handover", previousMaster: leader.name });
  await tab.shows(/^\d\d?(\.\d+)? %$/);
  await rowsOf(tab, "Start").last().getByRole("link").click();
  await tab.shows(/^Start of m\d$/);
  await tab.page
    .getByRole("link", { name: `Handover: ${handover.master}` })
    .last()
    .press("Enter");
  await tab.shows(`Failover from ${leader.name} to ${handover.master}`);
  t.is(new URL(tab.page.url()).search, `?failover=${handover.number}`);
  t.deepEqual(await tab.accessibilityViolations(), []);
});

test.serial.skipIf(Chromium.missing)("all figures of Leadership cover the chosen time, and selecting a failover keeps the filters", async (t) => {
  const { leader } = await roles();
  const tab = await ui.open(t, "/leadership?range=10m&cause=handover", { master: leader });
  const { page } = tab;
  const figures = async () => {
    const names = ["Failovers", "Median gap", "Longest gap", "Availability"];
    return Promise.all(names.map((name) => page.getByRole("group", { name, exact: true }).locator(".stat-value").innerText()));
  };
  await tab.confirm("Step down");
  await rowsOf(tab, `${leader.name} →`).first().getByRole("link").click();
  t.regex(page.url(), /\?range=10m&cause=handover&failover=\d+$/);
  await eventually("the handover's figures", async () => /^[1-9]\d*,.*s,.*s,\d\d?(\.\d+)? %$/.test(String(await figures())));

  await page.clock.setFixedTime(Date.now() + 1_800_000);
  await eventually("ten minutes without a failover", async () => String(await figures()) === "0,–,–,100 %");
  await page.getByLabel("Time range").selectOption("Last hour");
  await eventually("the hour's failovers", async () => !(await figures()).some((figure) => ["0", "–", "100 %"].includes(figure)));
});

test.serial.skipIf(Chromium.missing)("a drill is refused by its check while every agent is deactivated", async (t) => {
  const { operator } = ui.cluster;
  const [agent] = await operator.agents();
  await operator.setAgentActive(agent!.id, false);
  t.teardown(() => operator.setAgentActive(agent!.id, true).then(() => {}));
  const tab = await ui.open(t, "/drills");
  await tab.confirm("Run handover drill");
  await tab.shows("No agent can run test tasks");
  t.is(await tab.page.getByText("Launching").count(), 0);
});

test.serial.skipIf(Chromium.missing)("a crash drill that is started on the leader's own page runs to its report", async (t) => {
  const { leader } = await roles();
  const tab = await ui.open(t, "/drills", { master: leader });
  await tab.confirm("Run crash drill");
  await tab.shows("Launching 10 test tasks");
  // The test is the leader's supervisor.
  await leader.exited;
  leader.start();
  await tab.shows(`${leader.name} crashed`);
  // Whether the objective is met depends on the machine's load.
  await tab.shows(/^(Held|Missed)$/);
  await tab.shows("0 lost, 0 killed, 0 restarted, 0 duplicated");
  await tab.page
    .getByRole("group", { name: "Timeline of the drill" })
    .getByRole("img", { name: `${leader.name} led` })
    .waitFor();
  await tab.shows("The services were not compared: the cluster has no services framework.");
  await rowsOf(tab, `${leader.name} →`, "Crash", "Drill").waitFor();
  const [download] = await Promise.all([tab.page.waitForEvent("download"), tab.page.getByRole("button", { name: "Download the report" }).click()]);
  t.like(JSON.parse(await readFile(await download.path(), "utf8")), {
    kind: "crash",
    tasks: { running_before: 10 },
    results: [{ from: leader.name }],
  });
  t.deepEqual(await tab.accessibilityViolations(), []);
});

test.serial.skipIf(Chromium.missing)("a master runs one drill at a time, never as the leader, and stops it when the client leaves", async (t) => {
  const { leader, standby } = await roles();
  const abort = new AbortController();
  const post = (master: Member, body: string, type = "application/json") =>
    fetch(ui.originOf(master) + DRILL_PATH, { method: "POST", headers: { "Content-Type": type }, body, signal: abort.signal });
  const refusal = async (...args: Parameters<typeof post>) => ((await (await post(...args)).json()) as { message: string }).message;
  const handover = '{"kind":"handover"}';
  t.is(await refusal(leader, handover), "the leader cannot run a drill against itself");
  t.is(await refusal(standby, '{"kind":"agent-restart"}'), "kind must be one of handover, crash, hang");
  t.is(await refusal(standby, "{"), "the body is not valid JSON");
  t.regex(await refusal(standby, handover, "text/plain"), /application\/json/);

  // With this quota, the drill waits for room for its canaries.
  const { operator } = ui.cluster;
  await operator.setQuota("hoarder", { guarantees: { cpus: 4 }, limits: {} });
  t.teardown(() => operator.setQuota("hoarder", { guarantees: {}, limits: {} }).then(() => {}));
  const running = await post(standby, handover);
  const drills = async () =>
    (await operator.frameworks()).filter(({ record }) => record?.info?.name === "mesarch drill" && record.standing?.$case !== "removedAt");
  await eventually("the drill's framework", async () => (await drills()).length === 1);
  t.is(await refusal(standby, handover), "this master is already running a drill");
  t.is(running.status, 200);
  abort.abort();
  // Its failover timeout would remove the framework after 60 s, so only an earlier removal shows that the drill cleaned up.
  await eventually("the removal of the drill's framework", async () => (await drills()).length === 0, 55_000);
});
