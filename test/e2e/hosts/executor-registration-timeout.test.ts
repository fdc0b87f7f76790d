import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { executorTask } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { runCliInProcess } from "../../support/cli-in-process.ts";
import { ownCluster } from "../own-cluster.ts";

test("the executor registration timeout is one minute by default, as in Mesos", async (t) => {
  const { out } = await runCliInProcess([], "agent", "--show-config", "--masters=127.0.0.1:6050");
  t.regex(out, /^executor-registration-timeout = 1min {2}# default$/m);
});

test("6.8: an executor that does not subscribe within --executor-registration-timeout is killed, and its task fails", async (t) => {
  const [port] = await freePorts(1);
  const agentFlags = [`--http-port=${port}`, "--executor-registration-timeout=10secs"];
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, agentFlags });
  const { flags } = await (await fetch(`http://127.0.0.1:${port}/flags`)).json();
  t.is(flags.executor_registration_timeout, "10secs");

  const scheduler = await cluster.scheduler();
  const pidFile = join(cluster.directory, "executor.pid");
  await scheduler.launch([executorTask({ id: "waiting", executor: { id: "silent", command: `echo $$ > ${pidFile}; exec sleep 600` } })]);
  // The default timeout would not expire within this wait.
  const status = await scheduler.until("waiting", "TASK_FAILED", 59_000);
  t.is(status.reason, TaskStatus_Reason.REASON_EXECUTOR_REGISTRATION_TIMEOUT);
  const pid = Number(readFileSync(pidFile, "utf8"));
  t.throws(() => process.kill(pid, 0), { code: "ESRCH" });
});
