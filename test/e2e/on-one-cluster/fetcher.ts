/** Tasks with URIs on real agents. The files come from an HTTP server like those that frameworks embed. */
import assert from "node:assert/strict";
import test from "ava";
import { exitStatus, scalarResource, type TaskInfo } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason as Reason, type CommandInfo_URI } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { endOf, FetchWorld } from "../../agent/fetcher/fetch-world.ts";
import { shared } from "./cluster.ts";
import { throughDeaths } from "./deaths.ts";
import { ECHO_EXECUTOR } from "./echo-executor.ts";
import { flaws, jobs, newIds } from "../traffic.ts";
import { Downloads } from "../../support/hosts/host-programs.ts";

let files: FetchWorld;
test.before(async () => void (files = await FetchWorld.make()));
test.after.always(async () => files?.[Symbol.asyncDispose]());

function withUris(task: TaskInfo, ...uris: CommandInfo_URI[]): TaskInfo {
  return { ...task, command: { ...task.command!, uris } };
}

test.serial.skipIf(Downloads.missing)("a task runs a program fetched from its URIs", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  await files.pack("tool.tar.gz", "mkdir bin; echo '#!/bin/sh\nexit $(cat code)' > bin/tool; chmod 755 bin/tool");
  await files.put("code", "7");
  const [id] = newIds("tool", 1) as [string];
  const task = withUris(
    cluster.witnesses.task(id),
    { value: files.server.url("tool.tar.gz"), cache: true },
    { value: `file://${files.file("code")}` },
  );
  await scheduler.launch([{ ...task, command: { ...task.command!, value: "bin/tool" } }]);
  t.is(exitStatus(await scheduler.until(id, "TASK_FAILED")), 7);
  t.deepEqual(scheduler.states(id), ["TASK_RUNNING", "TASK_FAILED"]);
  await scheduler.session.teardown();
});

test.serial.skipIf(Downloads.missing)("`mesarch run --uri` fetches files for its task", async (t) => {
  await files.pack("words.tar.gz", "echo from afar > words");
  const { code, out } = await shared().command("run", "--quiet", "--uri", files.server.url("words.tar.gz"), "--", "cat", "words");
  t.is(code, 0);
  t.is(out, "from afar\n");
});

test.serial.skipIf(Downloads.missing)("an executor is fetched from its framework's own server", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  await files.put("my-executor", `#!/bin/sh\n${ECHO_EXECUTOR}\n`);
  const [id] = newIds("brought", 1) as [string];
  const command = { value: "./my-executor", uris: [{ value: files.server.url("my-executor"), executable: true }], arguments: [] };
  const executor = { executorId: { value: "mine" }, command, resources: [scalarResource("cpus", 0.1), scalarResource("mem", 64)] };
  await scheduler.launch([{ ...cluster.witnesses.task(id), command: undefined, executor }]);
  await scheduler.until(id, "TASK_RUNNING");
  await scheduler.kill(id);
  await scheduler.until(id, "TASK_KILLED");
  t.deepEqual(scheduler.disorder(), []);
  await scheduler.session.teardown();
});

test.serial.skipIf(Downloads.missing)("slow downloads do not block other tasks, and their tasks can be killed", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const slow = newIds("slow", 40);
  await scheduler.launch(slow.map((id) => withUris(cluster.witnesses.task(id, { cpus: 0.01, mem: 1 }), { value: files.server.url("slow") })));
  const connections = [];
  while (connections.length < slow.length) connections.push(await files.server.slow.next());
  t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 4)), []);
  for (const id of slow) await scheduler.kill(id);
  await scheduler.untilAll(slow, "TASK_KILLED");
  t.deepEqual(
    slow.flatMap((id) => cluster.witnesses.starts(id)),
    [],
  );
  await scheduler.session.teardown();
});

test.serial.skipIf(Downloads.missing)("a failed fetch fails the task and reports the reason", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const [id] = newIds("lacking", 1) as [string];
  await scheduler.launch([withUris(cluster.witnesses.task(id), { value: files.server.url("none") })]);
  const { reason, message } = await scheduler.until(id, "TASK_FAILED");
  t.is(reason, Reason.REASON_CONTAINER_LAUNCH_FAILED);
  t.regex(message!, /^Failed to launch container: Failed to fetch all URIs for container '[0-9a-f]{32}': http:.*\/none: curl: .*404.*curl -fL/);
  await scheduler.session.teardown();
});

test.serial.skipIf(Downloads.missing)(
  "an agent that is killed during a fetch repeats it after the restart, and the task starts once (6.3, 6.6)",
  // A registered scenario runs with the others, even if its own test is skipped.
  !Downloads.missing &&
    throughDeaths(async function* (cluster) {
      await using scheduler = await cluster.scheduler();
      const [id] = newIds("patient", 1) as [string];
      cluster.witnesses.end(id);
      await scheduler.launch([withUris(cluster.witnesses.task(id), { value: files.server.url("slow") })]);
      const first = await files.server.slow.next();
      const left = endOf(first);
      yield "the agent is dead";
      await left;
      yield "the agent is back";
      const second = await files.server.slow.next();
      second.end(" and last");
      assert.deepEqual(await flaws(cluster, scheduler, [id]), []);
      await scheduler.session.teardown();
    }),
);
