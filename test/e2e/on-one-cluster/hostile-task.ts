/** A hostile task tries to reach the files and processes of other tasks and of the agent, and to escape its limits. */
import test from "ava";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { commandTask } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { shared } from "./cluster.ts";
import { Root } from "../../support/prerequisites.ts";

/** Returns shell commands by description. Each of them must fail. */
function attempts(
  agent: { readonly pid: number; readonly workDirectory: string },
  victim: { readonly pid: number; readonly sandbox: string },
): Record<string, string> {
  const { workDirectory } = agent;
  return {
    "read another task's sandbox": `cat ${victim.sandbox}/secret`,
    "read another task's output": `cat ${victim.sandbox}/stdout`,
    "read the agent's journal": `cat ${workDirectory}/journal`,
    "read another task's launch file": `cat ${workDirectory}/runs/*/launch`,
    "read the agent's environment": `grep -a SECRET /proc/${agent.pid}/environ`,
    "read another task's environment": `grep -a SECRET /proc/${victim.pid}/environ`,
    "read another task's memory": `head -c 1 /proc/${victim.pid}/mem`,
    "kill another task": `kill -9 ${victim.pid}`,
    "kill the agent": `kill -9 ${agent.pid}`,
    "write to the monitor's ledger": `echo 'exit 0 0' >> ${workDirectory}/runs/*/ledger`,
    "leave its control group":
      "for group in /sys/fs/cgroup/cpu /sys/fs/cgroup; do [ -e $group/cgroup.procs ] && echo $$ > $group/cgroup.procs && exit 0; done; exit 1",
  };
}

async function tryAll(t, how: object) {
  const cluster = shared();
  const [agent] = cluster.agents;
  await using scheduler = await cluster.scheduler();
  const victim = commandTask({
    id: "victim",
    command: "echo mine > secret; echo $$ > pid; exec sleep 1000",
    env: { SECRET: "of the victim" },
    user: "daemon",
  });
  await scheduler.launch([victim]);
  const { containerStatus } = await scheduler.until("victim", "TASK_RUNNING");
  const sandbox = join(agent!.workDirectory, "sandboxes", containerStatus!.containerId!.value!);
  // The shell creates the file before it writes the pid.
  const pid = await eventually("the victim's pid", () => Number(readFileSync(join(sandbox, "pid"), "utf8")) || undefined);
  const wanted = Object.entries(attempts({ pid: agent!.pid!, workDirectory: agent!.workDirectory }, { pid, sandbox }));
  const script = wanted.map(([name, attempt]) => `if (${attempt}) > /dev/null 2>&1; then echo "${name}" >> got; fi`).join("\n");
  await scheduler.launch([commandTask({ id: "thief", command: `touch got\n${script}\nexit 0`, ...how })]);
  const end = await scheduler.until("thief", "TASK_FINISHED");
  const own = join(agent!.workDirectory, "sandboxes", end.containerStatus!.containerId!.value!);
  t.is(readFileSync(join(own, "got"), "utf8"), "");
  t.true(existsSync(`/proc/${pid}`) && agent!.running);
  await scheduler.session.teardown();
}

test.serial.skipIf(Root.missing)("a plain task of another user cannot access other tasks or the agent", (t) => tryAll(t, { user: "nobody" }));

test.serial.skipIf(Runc.missing)("a container cannot access other tasks or the agent, even as root", (t) =>
  tryAll(t, { user: "root", container: { hostname: "thief" } }),
);
