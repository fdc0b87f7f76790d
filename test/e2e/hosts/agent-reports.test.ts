/** What an agent reports about a task, and to it. The network `lab` exists only inside each container. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { isLoopbackOnly } from "../../../src/frameworks/services/launch/loopback.ts";
import { PUBLISHED_PORTS_LABEL } from "../../../src/core/model/labels.ts";
import { commandTask, connectScheduler, TaskState, TaskStatus_Reason } from "../../../src/sdk/index.ts";
import { startTestCluster } from "../../../src/testing/test-cluster.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { Linux } from "../../support/prerequisites.ts";

const PLUGIN = `#!/bin/sh\necho '{"ips": [{"address": "10.55.0.7/32"}]}'`;
const CHECK_TIMES = { delayMs: 0, intervalMs: 100, graceMs: 600_000 };

async function start(t) {
  const stack = new AsyncDisposableStack();
  t.teardown(() => stack.disposeAsync());
  const cni = stack.adopt(mkdtempSync(join(tmpdir(), "mesarch-cni-")), (path) => rmSync(path, { recursive: true }));
  writeFileSync(join(cni, "lab"), PLUGIN, { mode: 0o755 });
  writeFileSync(join(cni, "lab.conf"), JSON.stringify({ name: "lab", type: "lab" }));
  const flags = [`--network-cni-config-dir=${cni}`, `--network-cni-plugins-dir=${cni}`];
  const cluster = stack.use(await startTestCluster({ masters: 2, agents: [{ resources: "cpus:4;mem:2048;gpus:1", flags }] }));
  const session = stack.use(
    await connectScheduler({ ...cluster.connection, autoAcknowledge: true, framework: { name: "test", capabilities: ["GPU_RESOURCES"] } }),
  );
  const events = [];
  void (async () => {
    for await (const event of session.events) events.push(event);
  })();
  const offer = await eventually("an offer", () => events.find(({ offers }) => offers)?.offers[0]);
  const firstStatus = (id, matches) =>
    eventually(`a status of ${id}`, () => events.find(({ status }) => status?.taskId.value === id && matches(status))?.status);
  return { cluster, session, offer, firstStatus };
}

test.serial.skipIf(Linux.missing)("7.7 the first healthy status has the loopback label, and a new leader repeats it", async (t) => {
  const { cluster, session, offer, firstStatus } = await start(t);
  const firstPort = Number(offer.resources.find(({ name }) => name === "ports").ranges.range[0].begin);
  const lab = { type: 2, networkInfos: [{ name: "lab" }] };
  const cases = [
    { id: "published", host: offer.url.address.ip, expected: false },
    { id: "other", host: "127.0.0.99", expected: true },
    { id: "lab-any", host: "0.0.0.0", container: lab, expected: false },
    { id: "lab-loopback", host: "127.0.0.1", container: lab, expected: true },
  ].filter(({ container }) => container === undefined || !Runc.missing);
  const tasks = cases.map(({ id, host, container }, index) => {
    const port = firstPort + index;
    const command = `exec ${process.execPath} -e 'net.createServer().listen(${port}, "${host}", () => fs.writeFileSync("up", ""))'`;
    const healthCheck = { ...CHECK_TIMES, ...(id === "other" ? { command: "test -e up" } : { port }) };
    const labels = { labels: [{ key: PUBLISHED_PORTS_LABEL, value: String(port) }] };
    return { ...commandTask({ id, command, cpus: 0.1, mem: 128, healthCheck }), container, labels };
  });
  await session.launch(offer, tasks);
  for (const { id, expected } of cases) t.is(isLoopbackOnly(await firstStatus(id, ({ healthy }) => healthy)), expected, id);

  await cluster.restartAgent();
  await cluster.killLeader();
  await session.reconcile();
  const isReconciled = ({ reason }) => reason === TaskStatus_Reason.REASON_RECONCILIATION;
  for (const { id, expected } of cases) t.is(isLoopbackOnly(await firstStatus(id, isReconciled)), expected, id);
});

test.serial("only a task without GPUs is told that it has none, and so is its check", async (t) => {
  const { session, offer, firstStatus } = await start(t);
  const hasNone = 'test -z "${CUDA_VISIBLE_DEVICES-unset}"';
  await session.launch(offer, [
    commandTask({ id: "none", command: `${hasNone} && sleep 600`, cpus: 0.1, healthCheck: { ...CHECK_TIMES, command: hasNone } }),
    commandTask({ id: "one", command: `! ${hasNone}`, cpus: 0.1, gpus: 1 }),
  ]);
  t.truthy(await firstStatus("none", ({ healthy }) => healthy));
  t.truthy(await firstStatus("one", ({ state }) => state === TaskState.TASK_FINISHED));
});

test.serial("the agent runs a task with a field that does not apply, and logs the field", async (t) => {
  const { cluster, session, offer, firstStatus } = await start(t);
  const container = { type: 2, docker: { image: "unused" }, networkInfos: [{ groups: ["web"] }] };
  await session.launch(offer, [{ ...commandTask({ id: "a", command: "true", cpus: 0.1 }), container }]);
  await firstStatus("a", ({ state }) => state === TaskState.TASK_FINISHED);
  t.true(await eventually("the log names the field", () => cluster.logs()["agent-0"].includes("network_infos.groups") || undefined));
});
