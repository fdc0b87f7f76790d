/** Bugs that only real processes can show, and the run that must find each. */
import type { RealRunBug } from "../known-bug.ts";
import * as resourceBugs from "../resources.ts";

function onVolumes(nemesis: string, seconds: number): string[] {
  return ["--workload", "volumes", "--nemesis", nemesis, "--time", String(seconds), "--seed", "1", "--masters", "1", "--agents", "2"];
}

export const clusterBugs: readonly RealRunBug[] = [
  {
    name: "a container may take all memory of its host",
    file: "src/agent/runs/run-spec.ts",
    find: "...(isBound(mem) && { memoryBytes: Math.round(mem * MEBIBYTE) }),",
    replace: "",
    breaks: ["I36"],
    run: ["--workload", "images", "--nemesis", "kill-containerd", "--time", "20", "--seed", "1"],
  },
  {
    name: "an agent that comes back takes what runs for lost",
    file: "src/core/agent/runs.ts",
    find: 'const is = seen.get(run.id) ?? { kind: "absent" };',
    replace: 'const was = seen.get(run.id) ?? { kind: "absent" };\n    const is: RunState = was.kind === "running" ? { kind: "lost" } : was;',
    breaks: ["I6", "I7", "I12", "I13"],
    run: ["--workload", "images", "--nemesis", "kill-agent", "--time", "20", "--seed", "1"],
  },
  {
    name: "an agent's check of its disk writes nothing",
    file: "src/agent/checkpoint/file-disk-probe.ts",
    find: "if (isWorkDirectory) this.#workDevice = device;",
    replace: "if (isWorkDirectory) return;",
    breaks: ["I85"],
    run: ["--nemesis", "hang-agent-disk", "--time", "20", "--seed", "1", "--masters", "1", "--agents", "2"],
  },
  {
    name: "an etcd member counts as working while it accepts connections",
    file: "src/master/etcd/client.ts",
    find: "...(!healthy && address !== stalledLeader && !isSetAside(status, this.#cluster) &&",
    replace: "...(trouble instanceof StoreUnavailable && !trouble.inDoubt &&",
    breaks: ["I85"],
    run: ["--nemesis", "hang-etcd-disk", "--time", "20", "--seed", "1", "--masters", "1", "--agents", "2"],
  },
  { ...resourceBugs.operationAppliedTwice, run: onVolumes("kill-leader", 60) },
  { ...resourceBugs.volumeDestroyedInUse, run: onVolumes("kill-leader", 40) },
  { ...resourceBugs.limitForgotten, run: onVolumes("kill-leader", 30) },
  {
    ...resourceBugs.drainForgotten,
    // The framework of a real run always returns, and its subscription would resume the drain.
    also: [
      {
        file: "src/core/master/frameworks/subscribe.ts",
        find: "reviewAffected(state, tx, state.tables.frameworkIndex(frameworkId).agents.keys());",
        replace: "",
      },
    ],
    run: onVolumes("kill-leader", 20),
  },
];
