/** Faults of custom executors, the framework processes that run many tasks. */
import type { Chance } from "../../../sim/world/chance.ts";
import { signalProcess } from "../../../../src/agent/containers/host/process-identity.ts";
import { type ExecutorProcess, executorsIn } from "../../host/processes.ts";
import { type FaultKind, NobodyToStrike, type Struck, type World } from "../fault.ts";

function someExecutor({ cluster }: World, chance: Chance): ExecutorProcess {
  const all = cluster.agents.flatMap(({ workDirectory }) => executorsIn(workDirectory));
  if (all.length === 0) throw new NobodyToStrike("executor");
  return chance.pick(all);
}

/** Ends the executor and its tasks. There is nothing to undo, because the framework launches replacements. */
async function kill({ launch, identity }: ExecutorProcess): Promise<Struck> {
  signalProcess(identity, "SIGKILL");
  return { targets: [`executor/${launch}`], undo: async () => {} };
}

/** The executor's tasks keep running. */
async function freeze({ launch, identity }: ExecutorProcess): Promise<Struck> {
  signalProcess(identity, "SIGSTOP");
  return { targets: [`executor/${launch}`], undo: async () => void signalProcess(identity, "SIGCONT") };
}

export const executorFaults: readonly FaultKind[] = [
  {
    needs: [],
    name: "kill-executor",
    about: "KILL to an executor's process",
    lastsMs: [1_000, 2_000],
    answersAfter: "strike",
    strike: async (world, chance) => kill(someExecutor(world, chance)),
  },
  {
    needs: [],
    name: "freeze-executor",
    about: "STOP to an executor's process, and CONT",
    lastsMs: [500, 12_000],
    answersAfter: "strike",
    strike: async (world, chance) => freeze(someExecutor(world, chance)),
  },
];
