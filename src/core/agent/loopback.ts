/**
 * Finds out whether a task listens only on loopback, where its checks reach it but its clients do not (7.7). Tasks with
 * `PUBLISHED_PORTS_LABEL` are scanned, and so are instances of services whose start no check observes. The results are labels of the
 * task's status, so the journal stores them.
 *
 * An agent on Linux reads the listening sockets of the task's network, without connecting to them. It does so before it reports a task as
 * healthy or a changed check result, and at the intervals below.
 *
 * An instance without checks in its own network is scanned too. `OPEN_PORTS_LABEL` lists the first 16 ports that it has opened beyond
 * loopback.
 */
import type { Label } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ListeningSocket } from "../interfaces/checks.ts";
import { hostOf } from "../model/network/host-port.ts";
import { ipVersion } from "../model/network/ip-address.ts";
import { labelOf, OPEN_PORTS_LABEL, PUBLISHED_PORTS_LABEL } from "../model/labels.ts";
import { isServiceInstance } from "../model/task-name.ts";
import { healthCheckOf } from "./image-check.ts";
import { runAddress } from "./networks.ts";
import { type AgentState, type AgentTask, idOf, latestUpdate } from "./state.ts";

const MAX_PORTS = 256;
const MAX_OPEN_PORTS = 16;
/** Most servers open their ports soon after they start, so scans are frequent during this time. */
const STARTUP_MS = 30_000;
/** A scan of a task's own network starts a process, so it is less frequent. */
const INTERVALS_MS = { host: { startup: 1_000, later: 10_000 }, own: { startup: 2_000, later: 30_000 } } as const;

/** Returns undefined if the task has not asked for scans. */
export function publishedPorts({ accepted }: AgentTask): number[] | undefined {
  const label = accepted.task?.labels?.labels.find(({ key }) => key === PUBLISHED_PORTS_LABEL);
  return label && (label.value ?? "").split(",", MAX_PORTS).map(Number);
}

/** Scans are due at multiples of their interval, so that all tasks on the host's network share one read of its sockets. */
export function scheduleScan(state: AgentState, task: AgentTask, now: number): void {
  if (publishedPorts(task) === undefined && !reportsOpenPorts(task)) return;
  const { startup, later } = INTERVALS_MS[task.run.networks === undefined ? "host" : "own"];
  const intervalMs = now - task.checking!.startedAt < STARTUP_MS ? startup : later;
  state.deadlines.set(`scan/${idOf(task)}`, (Math.floor(now / intervalMs) + 1) * intervalMs);
}

/**
 * Whether any published port is bound only to loopback addresses other than the published address. If no published port is open, the
 * ports of the task's checks decide. Returns undefined if those are closed too.
 */
export function listensOnlyOnLoopback(state: AgentState, task: AgentTask, sockets: readonly ListeningSocket[]): boolean | undefined {
  const { check, healthCheck } = task.accepted.task!;
  const checkedPorts = [check, healthCheck].flatMap((each) => (each?.http ?? each?.tcp)?.port ?? []);
  const published = publishedAddress(state, task);
  const isLocal = ({ address }: ListeningSocket): boolean => address !== published && isLoopbackSocket(address);
  for (const ports of [new Set(publishedPorts(task)), new Set(checkedPorts)]) {
    const open = sockets.filter(({ port }) => ports.has(port));
    const reachable = new Set(open.filter((socket) => !isLocal(socket)).map(({ port }) => port));
    if (open.length > 0) return open.some(({ port }) => !reachable.has(port));
  }
  return undefined;
}

/** Returns the label if it has changed. Ports are only added, so a program that opens many causes few updates. */
export function openPortsLabel(task: AgentTask, sockets: readonly ListeningSocket[]): Label[] {
  if (!reportsOpenPorts(task)) return [];
  const known = labelOf(latestUpdate(task)?.status, OPEN_PORTS_LABEL)?.split(",") ?? [];
  const open = sockets.flatMap(({ address, port }) => (isLoopbackSocket(address) ? [] : [port])).sort((a, b) => a - b);
  const ports = [...new Set([...known, ...open.map(String)])].slice(0, MAX_OPEN_PORTS);
  return ports.length > known.length ? [{ key: OPEN_PORTS_LABEL, value: ports.join(",") }] : [];
}

/** On the host's network, most of the sockets belong to other programs. */
function reportsOpenPorts(task: AgentTask): boolean {
  const { accepted, run } = task;
  return run.networks !== undefined && isServiceInstance(accepted.task) && accepted.task?.check === undefined && healthCheckOf(task) === undefined;
}

function isLoopbackSocket(address: string): boolean {
  return address === "::1" || address.startsWith("127.");
}

/** On the host's network, frameworks take the address from the agent's offers, or from the status if those have only a name. */
function publishedAddress({ settings }: AgentState, { run }: AgentTask): string {
  const offered = [hostOf(settings.address), settings.info.hostname ?? ""].find((host) => ipVersion(host) !== undefined);
  return runAddress(run.networks, offered ?? settings.ip);
}
