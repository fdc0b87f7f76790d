/** Bugs that only real processes can show, and the run that must find each. */
import type { SourceBug } from "../plant-bug.ts";

export interface PlantedBug extends SourceBug {
  /** Arguments of `npm run chaos --`. */
  readonly run: readonly string[];
}

export const plantedBugs: readonly PlantedBug[] = [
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
];
