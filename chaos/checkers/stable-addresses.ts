/** I78: a service keeps a stable address of its own, no instance is killed while that leads to it, and the hosts' tables converge. */
import { isDeepStrictEqual } from "node:util";
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { isFromEndedTerm } from "./routes.ts";
import { isEnd } from "./states-table.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** The bound that I78 states. */
const MAX_WAIT_MS = 30_000;

/** Tested: services in the tables that were sent, kills of instances that a host has had as a backend, and hosts at the end. */
export function stableAddresses(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I78");
  addresses(tally, evidence);
  for (const [host, tables] of Map.groupBy(evidence.of("stableTable"), ({ value }) => value.host)) drains(tally, evidence, host, tables);
  convergence(tally, evidence);
  return [tally.verdict()];
}

function addresses(tally: Tally, evidence: Evidence): void {
  const known = new Map<string, { readonly address: string; readonly event: EventOf<"stableAddresses"> }>();
  for (const event of evidence.of("stableAddresses")) {
    const { services } = event.value;
    for (const { service, createdAt, address } of services) {
      tally.tested();
      const earlier = known.get(`${service} ${createdAt}`);
      const rival = services.find((other) => other.service !== service && other.address === address);
      if (address === undefined) tally.violated(`${service} has no address`, event);
      else if (rival !== undefined) tally.violated(`${service} shares ${address} with ${rival.service}`, event);
      else if (earlier === undefined) known.set(`${service} ${createdAt}`, { address, event });
      else if (earlier.address !== address) tally.violated(`${service} has moved from ${earlier.address} to ${address}`, earlier.event, event);
    }
  }
}

function drains(tally: Tally, evidence: Evidence, host: string, tables: readonly EventOf<"stableTable">[]): void {
  const decided = new Set<string>();
  for (const kill of evidence.of("serviceKill")) {
    const { task, isUnreachable, isServiceDown, waitedMs, termMs } = kill.value;
    // A task that was given up is killed again when its agent returns.
    if (decided.has(task) || isFromEndedTerm(evidence, kill.t, termMs)) continue;
    decided.add(task);
    const contact = evidence.of("stableFollower").findLast(({ seq, value }) => seq < kill.seq && value.host === host);
    if (isUnreachable || isServiceDown || waitedMs >= MAX_WAIT_MS || contact === undefined || !isAwaited(evidence, contact, kill.seq)) continue;
    const earlier = tables.filter(({ seq }) => seq < kill.seq);
    const listing = earlier.findLast(({ value }) => Object.values(value.backends).flat().includes(task));
    if (listing === undefined) continue;
    tally.tested();
    if (listing === earlier.at(-1)) tally.violated(`${task} was killed while the table on ${host} led to it`, kill, listing, contact);
  }
}

/** A late agent is awaited unless its host has been silent. A new term knows of an agent by its instances, as long as one of them runs. */
function isAwaited(evidence: Evidence, contact: EventOf<"stableFollower">, until: number): boolean {
  const { host, state, clients } = contact.value;
  if (state !== "late") return state === "polling";
  const mentions = evidence.of("hostReport").flatMap(({ seq, value }) => {
    const own = Object.entries(value.states).filter(([agent]) => evidence.hostOf(agent) === host);
    const isMentioned = value.framework === "services" && seq < until && (value.complete || own.length > 0);
    return isMentioned ? [{ seq, isSilent: own.some(([, each]) => each !== "responding") }] : [];
  });
  const first = mentions.findLastIndex(({ seq }) => seq < contact.seq);
  if (mentions.slice(Math.max(0, first)).some(({ isSilent }) => isSilent)) return false;
  const runs = (task: string): boolean =>
    !evidence.updates(task).some(({ seq, value }) => seq < until && (isEnd(value.state) || value.state === "TASK_UNREACHABLE"));
  return clients?.some(runs) ?? true;
}

function convergence(tally: Tally, evidence: Evidence): void {
  for (const wanted of evidence.of("stableWanted")) {
    for (const host of wanted.value.hosts) {
      tally.tested();
      const table = evidence.of("stableTable").findLast(({ seq, value }) => seq < wanted.seq && value.host === host);
      if (!isDeepStrictEqual(table?.value.backends, wanted.value.backends))
        tally.violated(`the table on ${host} does not lead to exactly the instances that run`, wanted, table);
    }
  }
}
