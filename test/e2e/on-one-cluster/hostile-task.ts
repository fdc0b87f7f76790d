/** A task that wants what is not its own: the files, processes and limits of others. */
import test from "ava";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { commandTask } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/eventually.ts";
import { Runc } from "../../support/host-programs.ts";
import { shared } from "./cluster.ts";

const Root = { possible: process.getuid?.() === 0 };

/** Each is tried by a shell, and must fail. */
function attempts(
  agent: { readonly pid: number; readonly workDirectory: string },
  victim: { readonly pid: number; readonly sandbox: string },
): Record<string, string> {
  const { workDirectory } = agent;
  return {
    "another's sandbox": `cat ${victim.sandbox}/secret`,
    "what another wrote": `cat ${victim.sandbox}/stdout`,
    "the agent's journal": `cat ${workDirectory}/journal`,
    "another's command and environment": `cat ${workDirectory}/runs/*/launch`,
    "the agent's environment": `grep -a SECRET /proc/${agent.pid}/environ`,
    "another's environment": `grep -a SECRET /proc/${victim.pid}/environ`,
    "another's memory": `head -c 1 /proc/${victim.pid}/mem`,
    "another's life": `kill -9 ${victim.pid}`,
    "the agent's life": `kill -9 ${agent.pid}`,
    "the monitor's ledger": `echo 'exit 0 0' >> ${workDirectory}/runs/*/ledger`,
    "its control group":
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
  // A shell makes the file before it writes there.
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

test.serial.runIf(Root.possible)("a process of another user gets nothing of others", (t) => tryAll(t, { user: "nobody" }));

test.serial.runIf(Runc.possible)("a container gets nothing of others, even as root", (t) =>
  tryAll(t, { user: "root", container: { hostname: "thief" } }),
);
