/** Starts agents on copies of a disk, and moves a disk to another machine. */
import { AgentRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import type { AgentHost } from "../actors/agents.ts";
import type { SimCluster } from "../cluster.ts";
import type { Strike } from "../faults.ts";
import type { Fault } from "../plan.ts";
import { CLONE_PREFIX, type CloneFaultName, IMAGE_AGE_MS } from "./plan.ts";

const SUPERVISION_MS = 1_000;
/** A clone is often booted a few times without a network, which gives it the higher start counter. */
const OFFLINE_STARTS = 3;

export const cloneStrikes: Readonly<Record<CloneFaultName, Strike>> = {
  cloneAgent: (cluster, fault) => runClone(cluster, fault, 0),
  cloneMachine: (cluster, fault) => runClone(cluster, fault, 0),
  cloneAgentLater: (cluster, fault) => runClone(cluster, fault, IMAGE_AGE_MS),
  moveAgent: (cluster, fault) => {
    const agent = agentOf(cluster, fault);
    agent.powerOff();
    agent.machine = { name: agent.name, address: `moved${fault.at}:6051`, fingerprint: `moved${fault.at}` };
    return { targets: [`host/${agent.name}`], undo: () => agent.start() };
  },
};

/** The clone is restarted after each refusal, like an agent of release 0.6.0, so only the registry makes the refusal final. */
function runClone(cluster: SimCluster, fault: Fault, delayMs: number): ReturnType<Strike> {
  const { time, server, write } = cluster;
  const original = agentOf(cluster, fault);
  const agent = original.id;
  if (agent === "") return undefined;

  const clone = original.clone(`${CLONE_PREFIX}${fault.at}`);
  if (fault.name === "cloneMachine") clone.machine = { ...clone.machine, fingerprint: original.machine.fingerprint };
  if (delayMs > 0)
    for (let i = 0; i < OFFLINE_STARTS; i++) clone.disk.history.push({ starts: ++clone.disk.starts, nonce: "offline", diskChecks: 100 });

  const record = (outcome: "admitted" | "refused"): void => {
    const duplicates = AgentRecord.decode(server.get(`a/${agent}`)!.value).duplicates?.machines ?? [];
    const isListed = duplicates.some((each) => each.isListed && each.machine?.name === clone.name);
    write({ actor: "nemesis", kind: "observe", op: "cloneJudged", value: { agent, outcome, isListed } });
  };
  const supervise = (): void => {
    if (clone.wasConfirmed) return record("admitted");
    if (clone.process === undefined && clone.isDuplicate) record("refused");
    clone.start();
    cancel = time.after(SUPERVISION_MS, supervise);
  };
  let cancel = time.after(delayMs, supervise);
  return {
    targets: [`host/${clone.name}`],
    undo: () => {
      cancel();
      clone.powerOff();
    },
  };
}

function agentOf({ agents }: SimCluster, { target }: Fault): AgentHost {
  return agents[target % agents.length]!;
}
