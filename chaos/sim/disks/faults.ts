/** Makes disks hang, fail or turn read-only. */
import type { AgentHost } from "../actors/agents.ts";
import { writerOf } from "../copies/faults.ts";
import type { DiskFailure } from "../world/disk.ts";
import type { Strike } from "../faults.ts";
import { ARCHIVE, type DiskFaultName } from "../../history/disk-faults.ts";

/** Of disks that hung together, one returns this much before the others. */
const RETURN_GAP_MS = 2_500;

export const diskStrikes: Readonly<Record<DiskFaultName, Strike>> = {
  hangDisk: onOneHost("hung"),
  failDisk: onOneHost("EIO"),
  readOnlyDisk: onOneHost("EROFS"),
  stallDisks: ({ agents }) => strike(agents, "hung"),
  hangSecondDisk: onSecondDisk("hung"),
  readOnlySecondDisk: onSecondDisk("EROFS"),
};

/** With copies, two of three faults strike the host of a writer. */
function onOneHost(failure: DiskFailure): Strike {
  return (cluster, fault) => {
    const agent = cluster.agents[fault.target % cluster.agents.length]!;
    return strike([agent.data !== undefined && fault.target % 3 < 2 ? writerOf(cluster, fault) : agent], failure);
  };
}

/** An odd target strikes the disk that is in use. With copies, an even one strikes beside the other writer with a lease. */
function onSecondDisk(failure: DiskFailure): Strike {
  return ({ agents }, { target }) => {
    const prefix = target % 2 === 1 ? `${ARCHIVE.slice(1)}.` : "leased.";
    const { name, disks } =
      agents.find(({ host }) => host.running.keys().some((task) => task.startsWith(prefix))) ?? agents[(target >> 1) % agents.length]!;
    if (disks.second.failure !== undefined) return undefined;
    disks.second.failure = failure;
    return { targets: [`secondDisk/${name}`], undo: () => disks.second.repair() };
  };
}

function strike(agents: readonly AgentHost[], failure: DiskFailure): ReturnType<Strike> {
  if (agents.some(({ disk }) => disk.failure !== undefined)) return undefined;
  for (const { disk } of agents) disk.failure = failure;
  const undo = (): void =>
    agents.forEach(({ disk }, index) => disk.time.after(failure === "hung" && index > 0 ? RETURN_GAP_MS : 0, () => disk.repair()));
  return { targets: agents.map(({ name }) => `agent/${name}`), undo };
}
