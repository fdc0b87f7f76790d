/** The faults of agents and their hosts, for the status. The work and the result are bounded. */
import type { DiskUse, Faults, ImpairedHost, LeftoverHost, LostHost, Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import { fullnessOf } from "../model/volumes/disk-space.ts";
import { hostName, hostStateOf } from "../model/problems/hosts.ts";
import { drainStateOf } from "../registry/agent-maintenance.ts";
import { describeMachine, machineOf } from "../model/agent-machine.ts";
import type { Tables } from "../registry/tables.ts";
import type { LiveFacts } from "./live-facts.ts";
import { nameClashes } from "./name-clashes.ts";

const MAX_EXAMINED = 200;
const MAX_LISTED = 20;

/** The master process adds its own warnings, the disks of the masters, and the members of etcd. */
export function faultsOf(tables: Tables, live: LiveFacts | undefined, warnings: Warning[]): Faults {
  const reports = live?.agents.fillingDisks ?? new Map<string, readonly DiskUse[]>();
  const disks = reports
    .entries()
    .take(MAX_EXAMINED)
    .flatMap(([id, each]) => each.map((disk) => ({ ...disk, host: nameOf(tables, id) })));
  const unlistedDisks = Math.max(0, reports.size - MAX_EXAMINED);
  const leftovers = live === undefined ? [] : leftoverHosts(tables, live);
  const hosts = {
    ...lostHosts(tables, live),
    impairedHosts: impairedHosts(tables, live),
    ...(live && volumeDisks(tables, live)),
    ...(live && failingRuntimes(tables, live)),
    ...(live && nameClashes(tables, live)),
  };
  return withDisks({ warnings, ...hosts, ...duplicateHosts(tables), leftovers, disks: [], unlistedDisks, stoppedMembers: [] }, [...disks]);
}

/** Keeps the fullest ones. The master and the agent of a host may report the same disk. */
export function withDisks(faults: Faults, added: readonly DiskUse[]): Faults {
  const distinct = new Map([...added, ...faults.disks].map((disk) => [`${disk.host}:${disk.path}`, disk]));
  const all = [...distinct.values()].sort((a, b) => fullnessOf(b) - fullnessOf(a));
  return { ...faults, disks: all.slice(0, MAX_LISTED), unlistedDisks: faults.unlistedDisks + Math.max(0, all.length - MAX_LISTED) };
}

/** Marks the lost hosts whose agents have these principals. */
export function withExpiredCertificates(tables: Tables, lost: readonly LostHost[], principals: readonly string[]): LostHost[] {
  const ids = principals.flatMap((principal) => [...(tables.agents.byPrincipal.get(principal)?.values().take(MAX_LISTED) ?? [])]);
  const names = new Set(ids.map((id) => nameOf(tables, id)));
  return lost.map((host) => (names.has(host.name) ? { ...host, hasExpiredCertificate: true } : host));
}

function lostHosts(tables: Tables, live: LiveFacts | undefined): Pick<Faults, "lostHosts" | "unlistedHosts"> {
  const { unreachable, hostnames } = tables.agents;
  const silences = live?.hosts.silences ?? new Map<string, never>();
  const examined = [...silences.keys().take(MAX_EXAMINED), ...unreachable.values().take(MAX_EXAMINED)];
  const lost = new Map<string, LostHost>();
  for (const id of examined) {
    const record = tables.agents.get(id);
    const [isUnreachable, silence] = [unreachable.has(id), silences.get(id)?.kind];
    // A reinstalled host has a new agent, and the old one stays unreachable.
    if (record === undefined || (isUnreachable && hostnames.has(record.info?.hostname ?? ""))) continue;
    const machineState = tables.maintenance.schedule.ofAgent(record)?.machine.down === true ? "down" : undefined;
    const state = hostStateOf({ confirmed: false, silence, isUnreachable, machineState, drainState: drainStateOf(record) });
    const diskFailure = silence === "diskFailed" || isUnreachable ? live?.hosts.faults.get(id)?.cause : undefined;
    if (state === "lost")
      lost.set(nameOf(tables, id), { name: nameOf(tables, id), isSilent: silence === "silent", ...(diskFailure && { diskFailure }) });
  }
  const unexamined = silences.size + unreachable.size - examined.length;
  return { lostHosts: [...lost.values().take(MAX_LISTED)], unlistedHosts: unexamined + Math.max(0, lost.size - MAX_LISTED) };
}

function impairedHosts(tables: Tables, live: LiveFacts | undefined): ImpairedHost[] {
  const examined = [...(live?.hosts.faults.entries().take(MAX_EXAMINED) ?? [])];
  const impaired = examined.filter(([id]) => !live!.hosts.silences.has(id) && live!.agents.confirmed.has(id));
  return impaired.slice(0, MAX_LISTED).map(([id, { cause }]) => ({ name: nameOf(tables, id), cause }));
}

/** A host that takes no tasks at all is listed for that. */
function failingRuntimes(tables: Tables, { hosts, agents }: LiveFacts): Pick<Faults, "failingRuntimes"> {
  const examined = hosts.runtimeFailures.entries().take(MAX_EXAMINED);
  const listed = examined
    .filter(([id]) => !hosts.silences.has(id) && !hosts.faults.has(id) && agents.confirmed.has(id))
    .map(([id, cause]) => ({ name: nameOf(tables, id), cause }))
    .take(MAX_LISTED)
    .toArray();
  return listed.length === 0 ? {} : { failingRuntimes: { hosts: listed } };
}

function volumeDisks(tables: Tables, { hosts, agents }: LiveFacts): Pick<Faults, "volumeDisks"> {
  const examined = hosts.diskReports.entries().take(MAX_EXAMINED);
  const disks = examined
    .filter(([id]) => !hosts.silences.has(id) && agents.confirmed.has(id))
    .flatMap(([id, report]) => report.volumeDisks.map(({ directory, failure }) => ({ host: nameOf(tables, id), directory, failure })))
    .take(MAX_LISTED)
    .toArray();
  return disks.length === 0 ? {} : { volumeDisks: { disks } };
}

function duplicateHosts(tables: Tables): Pick<Faults, "duplicates"> {
  const examined = tables.agents.duplicated.values().take(MAX_EXAMINED);
  const all = examined.flatMap((agentId) => {
    const row = tables.agents.get(agentId)!;
    const original = { host: nameOf(tables, agentId), agentId, recorded: describeMachine(machineOf(row)) };
    const listed = row.duplicates!.machines.filter(({ isListed }) => isListed);
    return listed.map(({ machine, hasTasks }) => ({ ...original, refused: describeMachine(machine!), hasTasks }));
  });
  const hosts = all.take(MAX_LISTED).toArray();
  return hosts.length === 0 ? {} : { duplicates: { hosts } };
}

/** An agent that is still connected looks after its tasks itself. Several agents of one host can report the same tasks. */
function leftoverHosts(tables: Tables, live: LiveFacts): LeftoverHost[] {
  const found = new Map<string, LeftoverHost>();
  for (const [reporter, { groups }] of live.leftovers.entries().take(MAX_EXAMINED)) {
    for (const { agentId, count, taskIds, monitorPids } of groups.filter((group) => !live.agents.confirmed.has(group.agentId))) {
      const record = tables.agents.get(agentId);
      // The task of an earlier release can name any agent, and must not make an operator give up another host.
      const isOfHost = record !== undefined && nameOf(tables, agentId) === nameOf(tables, reporter);
      const agentState = record?.standing?.$case === "goneAt" ? "gone" : isOfHost ? "registered" : "unknown";
      found.set(agentId || reporter, { host: nameOf(tables, reporter), agentId, agentState, count, taskIds, monitorPids });
    }
  }
  return [...found.values().take(MAX_LISTED)];
}

function nameOf(tables: Tables, id: string): string {
  return hostName(tables.agents.get(id)?.info?.hostname || id);
}
