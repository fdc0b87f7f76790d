/** Walks a real cluster through its conditions. `status`, `doctor`, the Overview and notifications must show the same codes. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { startServices } from "../../support/clusters/web-service.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Chromium } from "../chromium.ts";
import { UiCluster } from "../ui-cluster.ts";

/** The disks of the machine that runs the test may be almost full. */
const ownCodes = (codes: string[]): string[] => codes.filter((code) => !code.startsWith("disk_")).sort();

/** Returns its URL, and the events and codes that it has received. */
async function startWebhook(t): Promise<{ url: string; received: string[] }> {
  const received: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then(({ event, items }) => {
      received.push(...ownCodes(items.map(({ code }) => code)).map((code) => `${event} ${code}`));
      response.end();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${server.address().port}/`, received };
}

test.skipIf(Chromium.missing)("status, doctor, the Overview and notifications show the same codes while a cluster changes", async (t) => {
  const ui = await UiCluster.start({ masters: 1, agents: 2, masterFlags: ["--agent-ping-interval=2s", "--agent-ping-timeout=35s"] });
  t.teardown(() => ui[Symbol.asyncDispose]());
  const { cluster } = ui;
  const [first, second] = cluster.agents;
  const mesarch = async (...args: string[]): Promise<void> => {
    const { code, err } = await cluster.command(...args);
    t.is(code, 0, err);
  };
  const { url } = await startServices(cluster);
  await eventually("the framework in the pages' security policy", async () => {
    const response = await fetch(`${ui.originOf()}/ui/`);
    await response.text();
    return response.headers.get("content-security-policy")!.includes(url);
  });
  const webhook = await startWebhook(t);
  await mesarch("notify", "add", "ops", "--webhook", webhook.url);
  const { page } = await ui.open(t, "/");

  const read = async (name: string) => JSON.parse((await cluster.command(name, "-o", "json")).out);
  const views = {
    status: async () => (await read("status")).problems.map(({ code }) => code),
    overview: () => page.locator(".attention li").evaluateAll((entries) => entries.map((entry) => entry.dataset.code)),
    doctor: async () => (await read("doctor")).items.flatMap(({ problem }) => problem?.code ?? []),
  };
  const becomes = async (name: string, ask: () => unknown, expected: string[]): Promise<void> => {
    let actual;
    await eventually(name, async () => isDeepStrictEqual((actual = await ask()), expected)).catch(() => {});
    t.deepEqual(actual, expected, name);
  };
  const notified: string[] = [];
  /** Waits until each view lists exactly these codes, and the webhook has received exactly these further events. */
  const shows = async (codes: string[], ...events: string[]): Promise<void> => {
    notified.push(...events);
    await becomes("notifications", () => [...webhook.received], notified);
    for (const [name, ask] of Object.entries(views)) await becomes(name, async () => ownCodes(await ask()), codes);
  };

  await shows([]);
  await cluster.kill(second);
  await shows(["agent_disconnected"]);
  await shows(["host_lost"], "problem host_lost");
  second.start();
  await shows([], "recovery host_lost");

  await mesarch("maintenance", "add", second.name);
  await mesarch("maintenance", "down", second.name);
  await shows(["host_in_maintenance"]);
  await page.locator(".attention").getByText(`mesarch maintenance up ${second.name}`).waitFor();
  await mesarch("agent", "deactivate", first.name);
  await shows(["host_in_maintenance", "no_agent_active"]);
  t.is((await cluster.command("status")).code, 5);
  await mesarch("agent", "activate", first.name);

  const file = join(cluster.directory, "web.json");
  const apply = (more: object): Promise<unknown> => {
    writeFileSync(file, JSON.stringify({ id: "web", cmd: "sleep 3600", cpus: 0.1, mem: 32, portDefinitions: [], ...more }));
    return cluster.command("service", "apply", file);
  };
  await apply({});
  await apply({ cpus: 1_000, progressDeadlineSeconds: 2 });
  await shows(["host_in_maintenance", "rollout_failed"], "problem rollout_failed");
});
