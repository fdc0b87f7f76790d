/** Two agent processes, with Btrfs, gRPC and monitors. */
import { existsSync } from "node:fs";
import test from "ava";
import { Btrfs } from "../../support/hosts/btrfs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { RealHost } from "./real-host.ts";

const WAIT = "exec sleep 600";
const SUMS = "cat data/random log/lines | cksum";

test.skipIf(Btrfs.missing)("a set is copied, read, moved, recovered and sealed (21.2, 21.3, 21.4, 21.5, 21.8)", async (t) => {
  await using a = await RealHost.open("a");
  await using b = await RealHost.open("b");
  for (const host of [a, b]) host.createVolumes(["data", "log"]);
  await a.until(a.launch(undefined, { command: "head -c 5000000 /dev/urandom > data/random" }), "TASK_FINISHED");

  const command = `echo one > log/lines; trap 'echo two >> log/lines; ${SUMS}; exit' TERM; ${SUMS}; while :; do sleep 0.1; done`;
  const writer = await a.until(a.launch({ action: "write" }, { command }), "TASK_RUNNING");
  t.like(writer.report, { address: a.address, state: { generation: 1, role: "writer" }, problem: undefined });
  const early = await eventually("the first write", async () => (await a.output(writer)) || undefined);

  const follower = b.launch({ action: "follow", source: a.set, everySeconds: 0.5 }, { command: `ls; ${WAIT}` });
  const first = await eventually("the first round", () => follower.report?.snapshot);
  await b.killAgent();
  await b.startAgent();
  const beforeRestart = follower.statuses.length;
  await eventually("two rounds after the restart", () => follower.statuses.length > beforeRestart + 2);
  t.like(follower.report, { state: { role: "copy" }, source: { agentId: "a" }, problem: undefined });
  t.not(follower.report!.snapshot, first);
  t.is(await b.output(follower), "stderr\nstdout\n");

  const read = { action: "read", volumeId: a.set.volumeId, paths: ["data", "log"] } as const;
  const reader = await a.until(a.launch(read, { command: `${SUMS}; ! touch data/new` }), "TASK_FINISHED");
  t.is(await a.output(reader), early);

  b.kill(follower);
  a.kill(writer, 60_000);
  await Promise.all([a.until(writer, "TASK_KILLED"), b.until(follower, "TASK_KILLED")]);
  const late = (await a.output(writer)).slice(early.length);
  const handover = await b.until(b.launch({ action: "handover", source: a.set }), "TASK_FINISHED");
  const moved = await b.until(b.launch({ action: "write", generation: 2, from: "latest" }, { command: SUMS }), "TASK_FINISHED");
  t.is(await b.output(moved), late);
  t.not(late, early);
  t.is(moved.report!.snapshot, handover.report!.snapshot);
  t.is((await a.until(a.launch({ action: "write" }), "TASK_FAILED")).report!.problem!.code, "outdated");

  const back = a.launch({ action: "follow", generation: 2, source: b.set, everySeconds: 60 }, { command: WAIT });
  await eventually("a round in the other direction", () => back.report?.snapshot ?? back.report?.problem);
  t.regex(back.report!.snapshot!, /^2-/);
  a.kill(back);
  await a.until(back, "TASK_KILLED");
  const recovered = await a.until(a.launch({ action: "write", generation: 3, from: "latest" }, { command: SUMS }), "TASK_FINISHED");
  t.is(await a.output(recovered), late);

  t.like((await b.until(b.launch({ action: "seal", generation: 3 }), "TASK_FINISHED")).report, { state: { generation: 2, role: "sealed" } });
  const plain = await a.until(a.launch({ action: "write", generation: 3, dissolve: true }, { command: SUMS }), "TASK_FINISHED");
  t.like(plain.report, { state: undefined, problem: undefined });
  t.is(await a.output(plain), late);
});

test.skipIf(Btrfs.missing)("a leased writer is killed while its agent is dead, which reports that afterwards (21.6)", async (t) => {
  await using a = await RealHost.open("a");
  a.createVolumes();
  const leaseSeconds = 12;
  const writer = await a.until(a.launch({ action: "write", leaseSeconds }, { command: `echo $$; ${WAIT}` }), "TASK_RUNNING");
  t.deepEqual(writer.states.slice(0, 1), ["TASK_STARTING"]);
  const pid = Number(await eventually("its pid", async () => (await a.output(writer)) || undefined));
  await eventually("a renewal", () => writer.statuses.length > 2);
  t.like(writer, { state: "TASK_RUNNING", report: { leaseSeconds } });

  await a.killAgent();
  await eventually("the kill", () => !existsSync(`/proc/${pid}`));
  await a.startAgent();
  t.is((await a.until(writer, "TASK_FAILED")).report!.problem!.code, "expired");
});
