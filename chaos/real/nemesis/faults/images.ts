/** Faults of the containerd that stores an agent's images. Running containers do not depend on it. */
import type { Chance } from "../../../sim/world/chance.ts";
import { type ProcessIdentity, signalProcess } from "../../../../src/agent/containers/host/process-identity.ts";
import { containerdIn } from "../../host/processes.ts";
import { type FaultKind, NobodyToStrike, type World } from "../fault.ts";

function someContainerd({ cluster }: World, chance: Chance): { readonly targets: readonly string[]; readonly identity: ProcessIdentity } {
  const all = cluster.agents.flatMap(({ node, workDirectory }) => {
    const identity = containerdIn(workDirectory);
    return identity === undefined ? [] : { targets: [`containerd/${node}`], identity };
  });
  if (all.length === 0) throw new NobodyToStrike("containerd");
  return chance.pick(all);
}

export const imageFaults: readonly FaultKind[] = [
  {
    needs: [],
    name: "kill-containerd",
    about: "KILL to the containerd of an agent",
    lastsMs: [1_000, 2_000],
    answersAfter: "strike",
    strike: async (world, chance) => {
      const { targets, identity } = someContainerd(world, chance);
      signalProcess(identity, "SIGKILL");
      return { targets, undo: async () => {} };
    },
  },
  {
    needs: [],
    name: "freeze-containerd",
    about: "STOP to the containerd of an agent, and CONT",
    lastsMs: [500, 12_000],
    answersAfter: "strike",
    strike: async (world, chance) => {
      const { targets, identity } = someContainerd(world, chance);
      signalProcess(identity, "SIGSTOP");
      return { targets, undo: async () => void signalProcess(identity, "SIGCONT") };
    },
  },
];
