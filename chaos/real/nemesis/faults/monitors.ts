/** Faults of monitors, the small shells that supervise tasks across agent restarts. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { signalProcess } from "../../../../src/agent/containers/host/process-identity.ts";
import { type MonitorProcess, monitorsIn } from "../../host/processes.ts";
import { type FaultKind, NobodyToStrike } from "../fault.ts";

/** Returns the monitor's task, if its witness has started writing. */
function taskOf(witnesses: string, { launch }: MonitorProcess): string | undefined {
  return readdirSync(witnesses).find((task) => readFileSync(join(witnesses, task), "utf8").split("\n", 1)[0]!.split(" ")[5] === launch);
}

export const monitorFaults: readonly FaultKind[] = [
  {
    needs: [],
    name: "kill-monitor",
    about: "KILL to the monitor of a task, which goes on",
    lastsMs: [1_000, 2_000],
    answersAfter: "strike",
    strike: async ({ cluster }, chance) => {
      const all = cluster.agents.flatMap(({ workDirectory }) => monitorsIn(workDirectory));
      if (all.length === 0) throw new NobodyToStrike("monitor");
      const monitor = chance.pick(all);
      const task = taskOf(cluster.witnesses, monitor);
      if (task === undefined) throw new NobodyToStrike("monitor of a task that runs");
      signalProcess(monitor.identity, "SIGKILL");
      // The monitor may belong to an executor that also runs other tasks.
      return { targets: [`task/${task}`, `executor/${monitor.launch}`], undo: async () => {} };
    },
  },
];
