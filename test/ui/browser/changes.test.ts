/** Tests the pages while services, jobs and agents change. The tests of agents come last, because they stop the agents. */
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Chromium, type Tab } from "../chromium.ts";
import { follow } from "../tenants.ts";
import { navigate, rowsOf, UiCluster } from "../ui-cluster.ts";

const inBrowser = test.serial.skipIf(Chromium.missing);
let ui: UiCluster;
let servicesUrl: string;
let agents;

test.before(async () => {
  if (Chromium.missing) return;
  const masterFlags = ["--agent-ping-interval=1s", "--agent-ping-timeout=30s"];
  ui = await UiCluster.start({ masters: 1, agents: 0, masterFlags });
  const ports = await freePorts(4);
  agents = ["agent-1", "agent-2"].map((name) => {
    const agent = ui.cluster.agent(name, ports.pop()!);
    agent.args.push(`--http-port=${ports.pop()}`);
    return agent.start();
  });
  await eventually("both agents", async () => (await ui.cluster.operator.status()).agentsConfirmed === 2);
  const frameworks = await Promise.all([startServices(ui.cluster), startCron(ui.cluster)]);
  servicesUrl = frameworks[0].url;
  await eventually("the frameworks in the pages' security policy", async () => {
    const page = await fetch(`${ui.originOf()}/ui/`);
    await page.text();
    return frameworks.every(({ url }) => page.headers.get("content-security-policy")!.includes(url));
  });
});
test.after.always(() => ui?.[Symbol.asyncDispose]());

/** Returns both output streams. */
async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await ui.cluster.command(...args);
  if (code !== 0) throw new Error(`${args.join(" ")}: ${err}`);
  return out + err;
}

async function call(method: string, path: string, body?: object): Promise<any> {
  const response = await fetch(`${servicesUrl}/mesarch/v1/${path}`, {
    method,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/** A service that is removed when the test ends. */
function service(t, id: string, common: object = {}) {
  t.teardown(() => call("DELETE", `services/${id}?force=true`));
  const view = () => call("GET", `services/${id}`);
  const until = (what: string, holds) => eventually(what, async () => holds(await view()));
  const settled = () => until("the rollout's end", ({ status }) => status === "running" || status === "suspended");
  const apply = (fields: object) =>
    call("PUT", "services", { id, cpus: 0.1, mem: 32, minReadySeconds: 0, portDefinitions: [], ...common, ...fields });
  return { view, until, settled, apply };
}

const buttonOf = (within, name: string) => within.getByRole("button", { name, exact: true });
const figure = ({ page }: Tab, name: string) => page.getByRole("group", { name, exact: true });
const problem = ({ page }: Tab, hasText: string) => page.getByRole("list", { name: "Needs attention" }).getByRole("listitem").filter({ hasText });

async function agentOn(name: string) {
  return (await ui.cluster.operator.agents()).find(({ record }) => record!.info!.hostname === name)!;
}

inBrowser("after a rollback, the broken version is not offered again, and its restarts do not count for the old instances", async (t) => {
  const web = service(t, "web", { instances: 2 });
  await web.apply({ cmd: "exec sleep 600" }).then(web.settled);
  const { version } = await web.view();
  await web.apply({ cmd: "exit 3", minReadySeconds: 10 });
  await web.until("restarts", ({ restarts }) => restarts >= 2);
  const tab = await ui.open(t, "/services/web");
  const dialog = tab.page.getByRole("dialog");
  await buttonOf(tab.page, "Roll back").click();
  t.is(await dialog.locator("time").getAttribute("datetime"), version);
  await buttonOf(dialog, "Roll back").click();
  await tab.page.locator(".page-header").getByText("Healthy").waitFor();
  t.is(await buttonOf(tab.page, "Roll back").count(), 0);
  await eventually("the two old instances", async () => (await rowsOf(tab).count()) === 2);
  t.deepEqual(await tab.page.locator("td[data-label=Restarts]").allInnerTexts(), ["0", "0"]);
  await call("POST", "rollback/web");
  t.is((await web.view()).app.cmd, "exec sleep 600");
});

inBrowser("a suspended service shows its last output, and restoring a version says that it starts", async (t) => {
  const talk = service(t, "talk");
  const args = (word: string) => ["sh", "-c", `echo ${word}; exec sleep 600`];
  await talk.apply({ args: args("one") }).then(talk.settled);
  await call("PUT", "scale/talk?instances=2").then(talk.settled);
  await talk.apply({ args: args("two"), instances: 2 }).then(talk.settled);
  const tab = await ui.open(t, "/services/talk?tab=definition");
  const { page } = tab;
  await tab.unfold();
  await tab.shows("sh -c 'echo two; exec sleep 600'");
  await follow(tab, "Versions");
  t.notRegex(await rowsOf(tab, "Current").innerText(), /instances/);

  await follow(tab, "Logs");
  await tab.shows("#0 | two");
  await buttonOf(page, "Pause").click();
  await page.getByLabel("Instance", { exact: true }).selectOption("#1");
  await page.getByRole("log").filter({ hasText: "#1 | two", hasNotText: "#0" }).waitFor();
  await tab.confirm("Suspend");
  await talk.until("the end of the instances", ({ instances }) => instances.length === 0);
  await page.reload();
  await tab.shows("This is the output of the last ones");
  await tab.shows("#1 | two");

  await follow(tab, "Versions");
  await buttonOf(rowsOf(tab, "The oldest stored version"), "Restore").click();
  await tab.shows("is resumed: it starts 1 instance");
  await buttonOf(page.getByRole("dialog"), "Restore").click();
  await figure(tab, "Ready").getByText("1 of 1").waitFor();
});

inBrowser("scaling says that a rollout continues, also if that began while the dialog was open", async (t) => {
  const trial = service(t, "trial", { canary: {} });
  await trial.apply({ cmd: "exec sleep 600" }).then(trial.settled);
  const tab = await ui.open(t, "/services/trial");
  const dialog = tab.page.getByRole("dialog");
  await buttonOf(tab.page, "Scale").click();
  await dialog.getByLabel("Instances").fill("3");
  await trial.apply({ cmd: "exec sleep 601" });
  await buttonOf(dialog, "Scale").click();
  await dialog.getByRole("alert").getByText("a rollout has just begun").waitFor();
  await tab.shows("The rollout that is in progress continues");
  t.is((await trial.view()).app.instances, 1);
  await buttonOf(dialog, "Scale").click();
  await dialog.waitFor({ state: "detached" });
  await tab.shows("The canary waits for its promotion");
  t.like(await trial.view(), { app: { instances: 3, cmd: "exec sleep 601" } });
});

inBrowser("a service is found by the host name of its route", async (t) => {
  await service(t, "front").apply({ cmd: "true", instances: 0, portDefinitions: [{ port: 0 }], routes: [{ host: "shop.example" }] });
  await service(t, "back").apply({ cmd: "true", instances: 0 });
  const tab = await ui.open(t, "/services?q=shop.example");
  t.regex((await rowsOf(tab).allInnerTexts()).join("|"), /^\/front[^|]*$/);
});

inBrowser("a job shows its time limit, cancels a waiting run, and is called paused", async (t) => {
  await run("cron", "add", "export", "--mem=64000", "--time-limit=90s", "true");
  t.teardown(() => run("cron", "remove", "export"));
  const tab = await ui.open(t, "/cron/export");
  await tab.shows("1m 30s");
  await tab.confirm("Run now");
  await tab.confirm("Stop runs");
  await tab.page.getByRole("table", { name: "past runs" }).getByText("a user killed it").waitFor();
  await tab.confirm("Pause");
  await t.notThrowsAsync(tab.page.locator(".page-header").getByText("Paused").waitFor());
});

inBrowser("a stuck drain gives its reason and its deadline", async (t) => {
  const pinned = service(t, "pinned");
  await pinned.apply({ cmd: "exec sleep 600", constraints: [["hostname", "IS", "agent-1"]] }).then(pinned.settled);
  const { id } = await agentOn("agent-1");
  await ui.cluster.operator.drainAgent(id, { safe: true, deadlineMs: 3_600_000 });
  t.teardown(() => ui.cluster.operator.cancelDrain(id).then(() => ui.cluster.operator.setAgentActive(id, true)));
  const tab = await ui.open(t, "/agents/agent-1");
  await tab.page.locator("dd .reason").getByText("/pinned").waitFor();
  await tab.shows("Deadline for other tasks");
  await navigate(tab, "Maintenance");
  t.regex(await rowsOf(tab, "Draining", "/pinned").locator("[data-label='Deadline for kills']").innerText(), /^in (59m|1h)/);
  t.regex(await run("maintenance", "status"), /the drains wait for these services:\n +\/pinned/);
});

inBrowser("a window that is in progress or has ended says so", async (t) => {
  const { maintenance } = ui.cluster.operator;
  const start = new Date(Date.now() - 7_200_000);
  await maintenance.add({ machines: ["agent-1"], start, durationMs: 3_600_000 });
  await maintenance.add({ machines: ["agent-2"], start });
  t.teardown(() => maintenance.remove(["agent-1", "agent-2"]));
  const tab = await ui.open(t, "/maintenance");
  t.deepEqual([await rowsOf(tab, "agent-1", "Ended").count(), await rowsOf(tab, "agent-2", "In progress").count()], [2, 2]);
  for (const command of ["list", "status"]) t.regex(await run("maintenance", command), /^(?=.*agent-1[ -]+ended)(?=.*agent-2[ -]+in progress)/s);
});

inBrowser("deactivated agents are counted, also after a cancelled drain, and are a problem if none is left", async (t) => {
  const { operator } = ui.cluster;
  const ids = (await operator.agents()).map(({ id }) => id);
  t.teardown(() => Promise.all(ids.map((id) => operator.setAgentActive(id, true))));
  const pinned = service(t, "held");
  await pinned.apply({ cmd: "exec sleep 600", constraints: [["hostname", "IS", "agent-1"]] }).then(pinned.settled);
  const tab = await ui.open(t, "/");
  const { id } = await agentOn("agent-1");
  await operator.drainAgent(id, { safe: true });
  await figure(tab, "Agents").getByText("1 draining").waitFor();
  await operator.cancelDrain(id);
  await figure(tab, "Agents").getByText("1 deactivated").waitFor();
  await operator.setAgentActive((await agentOn("agent-2")).id, false);
  await figure(tab, "Agents").getByText("2 deactivated").waitFor();
  await problem(tab, "no agent can take a task").waitFor();
  t.regex((await ui.cluster.command("status")).out, /0 unreachable, 2 deactivated/);
});

inBrowser("a host that is down for maintenance is not shown as lost", async (t) => {
  await run("maintenance", "add", "agent-2");
  await run("maintenance", "down", "agent-2", "--yes");
  t.teardown(() => run("maintenance", "up", "agent-2").then(() => eventually("the agent", async () => (await agentOn("agent-2")).confirmed)));
  await eventually("the agent's exclusion", async () => (await agentOn("agent-2")).record!.standing!.$case === "unreachableAt");
  const tab = await ui.open(t, "/agents/agent-2");
  await tab.shows("mesarch maintenance up agent-2");
  t.notRegex(await tab.page.innerText("main"), /(?<!State: )unreachable|agent gone/i);
  await navigate(tab, "Overview");
  await problem(tab, "down for planned maintenance").waitFor();
  t.regex(await figure(tab, "Agents").innerText(), /connected\s+1 down for maintenance$/);
  t.regex((await ui.cluster.command("status")).out, /0 unreachable, 1 down for maintenance/);
  t.regex(await run("agent", "list"), /agent-2 +down /);
});

inBrowser("an agent that has stopped is listed, leaves the allocation with its capacity, and is not called active", async (t) => {
  const heavy = service(t, "heavy");
  await heavy.apply({ cmd: "exec sleep 600", cpus: 3, instances: 2 }).then(heavy.settled);
  const tab = await ui.open(t, "/");
  await tab.shows("6 of 8");
  const stopped = agents[1];
  stopped.kill("SIGSTOP");
  t.teardown(() => stopped.kill("SIGCONT"));
  await problem(tab, "the agent on agent-2").waitFor();
  t.is((await agentOn("agent-2")).record!.standing!.$case, "in");
  await figure(tab, "Agents").getByText("1 unreachable").waitFor();
  await tab.shows("CPU 75%");
  await tab.shows("3 of 4");

  const { id } = await agentOn("agent-2");
  await ui.cluster.operator.setAgentActive(id, false);
  await problem(tab, "agent-2").getByRole("link", { name: "agent-2", exact: true }).click();
  await tab.confirm("Activate");
  await tab.page.getByText("agent-2 is activated, but it is not connected").waitFor();
  t.regex(await run("agent", "activate", id), /once it is connected/);
});
