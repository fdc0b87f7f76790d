import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { faultByCommands, faultByHand } from "../../../src/cli/drill/custom-fault.ts";
import { FaultNotCaused, restartedAgents } from "../../../src/cli/drill/custom-round.ts";
import { drillWarning } from "../../../src/cli/drill/drill-loss.ts";
import { runCli } from "../../../src/cli/program.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";
import { eventually } from "../../support/time/eventually.ts";

function start(t, commands) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-fault-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "log");
  const [io, stop] = [memoryIo({ PATH: process.env.PATH, LOG: file }), new AbortController()];
  const defaults = { fault: "echo fault >> $LOG", repair: "echo repair >> $LOG", holdMs: 0, timeoutMs: 60_000 };
  const done = faultByCommands({ ...defaults, ...commands }, io)(() => {}, stop.signal);
  return { done, io, stop, log: () => (existsSync(file) ? readFileSync(file, "utf8") : "") };
}

test("the output of both commands goes to standard error", async (t) => {
  const { done, io } = start(t, { fault: "echo off", repair: "echo on >&2" });
  await done;
  t.deepEqual([io.out(), io.err()], ["", "off\non\n"]);
});

test("the repair runs after the fault's command has failed", async (t) => {
  const { done, log } = start(t, { fault: "exit 3" });
  await t.throwsAsync(done, { instanceOf: FaultNotCaused, message: "the --fault command exited with code 3" });
  t.is(log(), "repair\n");
});

test("the repair runs after Ctrl-C, during the fault's command or after it", async (t) => {
  for (const commands of [{ fault: "echo fault >> $LOG; sleep 600" }, { holdMs: 600_000 }]) {
    const { done, log, stop } = start(t, commands);
    await eventually("the fault", () => log() !== "");
    stop.abort(new Error("interrupted"));
    await t.throwsAsync(done, { message: "interrupted" });
    t.is(log(), "fault\nrepair\n");
  }
});

test("a repair that fails and a command that hangs are errors", async (t) => {
  await t.throwsAsync(start(t, { repair: "false" }).done, { message: "the --repair command exited with code 1" });
  await t.throwsAsync(start(t, { fault: "sleep 600", repair: undefined, timeoutMs: 10 }).done, { message: /did not end within 10ms/ });
});

test("a fault by hand ends with Enter, and the end of the input is no confirmation", async (t) => {
  const typed = (text) => faultByHand({ stdin: { read: () => [Buffer.from(text)] } })(() => {}, new AbortController().signal);
  await t.notThrowsAsync(typed("\n"));
  await t.throwsAsync(typed(""), { instanceOf: FaultNotCaused });
});

test("contradictory flags are rejected, and no variable supplies a command", async (t) => {
  for (const flags of [["--kind=crash", "--fault=true"], ["--kind=custom", "--repair=true"], ["--fault=true", "--repair="], []]) {
    t.is(await runCli(["drill", "run", ...flags], memoryIo({ MESARCH_FAULT: "true" })), 64, flags.join(" "));
  }
});

test("a host was down if it rebooted, or if it was named and its agent restarted", (t) => {
  const agent = (id, starts, bootId) => ({ id, confirmed: true, record: { incarnation: { starts }, bootId } });
  const before = ["same", "restarted", "rebooted"].map((id) => agent(id, 1, "first"));
  const after = [agent("same", 1, "first"), agent("restarted", 2, "first"), agent("rebooted", 2, "second")];
  const down = (...named) => restartedAgents(before, after, named).flatMap(({ id, wasDown }) => (wasDown ? id : []));
  t.deepEqual(down(), ["rebooted"]);
  t.deepEqual(down("same", "restarted"), ["restarted"]);
});

test("a drill warns if its fault takes the last standby or the quorum", async (t) => {
  const hosts = ["h1", "h2", "h3", "h4"];
  const cluster = (masters) => ({
    call: async () => ({ answer: { $case: "status", value: { masters, overview: { etcd: [1, 2, 3].map(() => ({ healthy: true })) } } } }),
    agents: async () => hosts.map((id) => ({ id, record: { address: `${id}:6051` } })),
    masters: async () => hosts.slice(0, masters).map((host) => ({ address: `${host}:6050` })),
  });
  t.regex(await drillWarning(cluster(2), "crash", []), /takes the last standby/);
  t.regex(await drillWarning(cluster(2), "custom", []), /takes the last standby/);
  t.regex(await drillWarning(cluster(3), "custom", ["h1", "h2"]), /takes etcd's quorum/);
  t.is(await drillWarning(cluster(2), "custom", ["h4"]), undefined);
  t.is(await drillWarning(cluster(2), "handover", []), undefined);
  t.is(await drillWarning(cluster(3), "hang", []), undefined);
});
