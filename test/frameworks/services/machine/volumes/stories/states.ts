/**
 * Describes a moment of a story by what can decide its future: the hosts, their disks and tasks, and the flags of the records.
 * Ids, times and numbers of writes are left out, and hosts and generations are ranked, so that different stories reach equal states.
 */
import { instructionIn } from "../copies/copy-cluster.ts";
import type { World } from "./world.ts";

export function stateOf(world: World): string {
  const hosts = new Map(world.agents.map((agent) => [agent.id, describeHost(world, agent)]));
  const sorted = [...hosts.values()].sort();
  const records = describeRecords(world, (host) => sorted.indexOf(hosts.get(host)!));
  return `${sorted.join(" | ")} || ${records} || ${flagsOf({ wantsCopy: world.wantsCopy })} ${world.scenario.state.epoch.generation}`;
}

function describeHost(world: World, agent): string {
  const standing = world.scenario.tables.agents.get(agent.id)?.standing?.$case;
  if (world.lost.has(agent)) return `lost ${standing}`;
  const generations = [...new Set(world.volumes.map(({ set }) => set.state?.generation))].sort();
  const describeVolume = ({ id, set: { state, snapshots, writes } }): string => {
    const hasData = state === undefined ? writes > 0 : state.role === "writer" || snapshots.size > 0;
    const flags = flagsOf({ hasData, isCurrent: state && state.lineage === world.recorded?.set?.lineage, isRequested: world.requested.has(id) });
    return `${state?.role ?? "plain"}@${generations.indexOf(state?.generation)}(${flags})`;
  };
  const describeTask = (task): string => `${instructionIn(task)?.action ?? "run"}(${task.status.state} ${flagsOf({ killed: task.killedAt })})`;
  const volumes = world.volumes.filter((volume) => volume.agent === agent).map(describeVolume);
  const tasks = world.liveTasks().flatMap((task) => (task.agent === agent ? [describeTask(task)] : []));
  const { host, isReleased, isRenamed } = world.directory ?? {};
  if (host === agent) volumes.push(`directory(${flagsOf({ isReleased, isRenamed, isDraining: agent.isDraining })})`);
  return [world.off.has(agent) ? "off" : agent.isReachable ? "up" : "cut", standing, ...volumes.sort(), ...tasks.sort()].join(" ");
}

function describeRecords(world: World, rankOf: (host: string) => number): string {
  const describeCopy = ({ host, isConfirmed, isSurplus, isUnlisted, snapshots, task }): string =>
    `copy@${rankOf(host)}(${flagsOf({ isConfirmed, isSurplus, isUnlisted, snapshots: snapshots.length })} ${task?.action ?? ""})`;
  const describeVolume = ({ host, isConfirmed, set }): string => {
    const { isGone, isSealed, isRolledBack, replacedBy, from, address, transfer, copies = [] } = set ?? {};
    const flags = flagsOf({ isConfirmed, set, isGone, isSealed, isRolledBack, replacedBy, from, address });
    const stage = transfer === undefined || transfer.stage === "done" ? "" : transfer.stage;
    return [`volume@${rankOf(host)}(${flags} ${stage})`, ...copies.map(describeCopy).sort()].join(" ");
  };
  const describeHolder = ({ volumes, lostVolumes }): string => `${Array.from(volumes.values(), describeVolume).join(" ")} ${lostVolumes.size} lost`;
  const exists = ({ token }): boolean => world.volumes.some(({ id }) => id === `${token}-0`);
  const parts = world.machine.command(world.now, ({ services, volumes }) => [
    ...services
      .values()
      .map((service) => `${service.record.id} ${describeHolder(service)} ${Array.from(service.instances.values(), ({ phase }) => phase).sort()}`),
    ...volumes.removals.values().map((removal) => `kept ${describeHolder(removal)}`),
    ...volumes.releases.values().flatMap(({ record }) => (record.isRetired && exists(record) ? [`retired@${rankOf(record.host)}`] : [])),
  ]);
  return parts.join(" | ");
}

/** The names of those that are set. */
function flagsOf(flags: Record<string, unknown>): string {
  return Object.keys(flags)
    .filter((name) => Boolean(flags[name]))
    .join(" ");
}
