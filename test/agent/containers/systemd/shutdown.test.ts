/** The part of a host's shutdown that needs no systemd. test/guest has the rest. */
import test from "ava";
import { join } from "node:path";
import { stopRuns } from "../../../../src/agent/containers/systemd/shutdown.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

const BY_SHUTDOWN = { kind: "lost", byShutdown: true };
/** Its handler runs a program, so it only finishes if it has a grace period. */
const SERVICE = "trap 'sleep 0.2; echo stopped; exit 0' TERM; echo ready; while :; do sleep 1000 & wait; done";
const STUBBORN = "trap '' TERM; echo ready; sleep 1000";

async function startAll(host: ProcessHost, containers, specs): Promise<void> {
  for (const spec of specs) {
    await containers.start(spec);
    await eventually(async () => (await host.output(spec.runId)) === "ready\n", "its start");
  }
}

function stop(host: ProcessHost, defaultGraceMs: number): Promise<void> {
  return stopRuns({ runs: host.runs, launched: join(host.directory, "launched"), defaultGraceMs });
}

test("a shutdown stops each run with its recorded grace period while the agent is down, and hides its exit status", async (t) => {
  await using host = await ProcessHost.make();
  const [service, stubborn, done] = [host.shell(SERVICE), host.shell(STUBBORN), host.shell("echo ready")];
  {
    await using containers = await host.open();
    containers.recordGrace((runId) => (runId === service.runId ? 60_000 : undefined));
    const runs = new ObservedRuns(containers);
    await startAll(host, containers, [service, stubborn, done]);
    await runs.until(done.runId, "exited");
    await eventually(async () => (await host.ledger(service.runId)).shutdownGraceSeconds === 60, "the grace period in the ledger");
  }
  await stop(host, 0);
  await using containers = await host.open();
  t.is(await host.output(service.runId), "ready\nstopped\n");
  for (const { runId } of [service, stubborn]) t.deepEqual(await containers.inspect(runId), BY_SHUTDOWN);
  t.like(await containers.inspect(done.runId), { kind: "exited", status: 0 });
});

test("a run that is being killed when its host shuts down still ends as killed", async (t) => {
  await using host = await ProcessHost.make();
  await using containers = await host.open();
  const spec = host.shell("trap '' TERM; echo ready; until [ -e finish ]; do sleep 0.05; done");
  await startAll(host, containers, [spec]);
  await containers.kill(spec.runId, 60_000);
  const other = host.shell(SERVICE);
  await startAll(host, containers, [other]);
  const stopped = stop(host, 0);
  await eventually(async () => (await containers.inspect(other.runId)).kind === "lost", "the end of the other run");
  await host.finish(spec.runId, 0);
  await stopped;
  t.like(await containers.inspect(spec.runId), { kind: "exited", status: 0, killed: true });
});

test("a shutdown also stops runs whose monitors died", async (t) => {
  await using host = await ProcessHost.make();
  const specs = [host.shell("echo ready; exec sleep 1000"), host.shell(STUBBORN)];
  await using containers = await host.open();
  await startAll(host, containers, specs);
  for (const { runId } of specs) process.kill(await host.monitorPid(runId), "SIGKILL");
  await stop(host, 100);
  for (const { runId } of specs) t.like(await containers.inspect(runId), { kind: "lost" });
});
