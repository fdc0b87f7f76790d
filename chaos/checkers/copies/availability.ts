/** I73 and I74: a lease ends only if the instance has lost both of its contacts, and a copy that should be current is current. */
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";
import type { FaultWindow } from "../fault-windows.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { Writers } from "./writers.ts";

/** After a fault, masters, agents and the framework need this long to find each other again. */
const RECONNECT_MS = 10_000;
const HARMLESS = new Set(["jumpWallClock", "fullSnapshots", "noSnapshots"]);

export function copyAvailability(evidence: Evidence): readonly Verdict[] {
  return [leases(evidence), currentCopies(evidence)];
}

/** Tested: faults elsewhere during the life of an instance with a lease. */
function leases(evidence: Evidence): Verdict {
  const tally = new Tally("I73");
  const writers = new Writers(evidence);
  const hosts = evidence.of("agentStarted").map(({ actor }) => actor.slice("agent/".length));
  for (const { value } of evidence.of("copyTask")) {
    const { task, host, instruction } = value;
    const writer = writers.of(task);
    if (writer === undefined || instruction.action !== "write" || instruction.leaseSeconds === undefined) continue;
    const faultsFrom = (from: number): FaultWindow[] =>
      evidence.faults.all.filter((fault) => fault.from <= writer.endedAt && fault.to >= from && !HARMLESS.has(fault.name));
    tally.tested(faultsFrom(writer.start.t).filter((fault) => !concerns(fault, [host])).length);
    const expiry = evidence.of("leaseExpired").find((event) => event.value.task === task);
    if (expiry === undefined || evidence.kills(task).some(({ invokedAt, actor }) => invokedAt <= expiry.t && !actor.startsWith("framework/")))
      continue;

    // A move ends the copy's task when it begins to stop the instance, whose kill follows only after its deregistration.
    if (evidence.of("instanceStopping").some((event) => event.value.task === task && event.t < expiry.t)) continue;

    const renewedAt = expiry.t - instruction.leaseSeconds * 1_000;
    const faults = faultsFrom(renewedAt - RECONNECT_MS);
    const control = faults.filter((fault) => !concerns(fault, hosts) || fault.target.includes(">m"));
    const copies = followersAt(evidence, instruction.lineage, Math.min(renewedAt, ...control.map(({ from }) => from)), expiry.t);
    const isAgentHit = faults.some(({ target }) => target === `agent/${host}` || target === `host/${host}`);
    const mayLackMasters = faults.some((fault) => !concerns(fault, hosts) || (concerns(fault, [host]) && !isBetweenAgents(fault, hosts)));
    const mayLackCopy = copies.length === 0 || faults.some((fault) => concerns(fault, copies) || isBetweenAgents(fault, hosts));
    // The framework ends the renewals through the copy when the instance's host is silent.
    const isFenced = faults.some((fault) => concerns(fault, [host]) && !isBetweenAgents(fault, hosts));
    if (isAgentHit || isFenced || (mayLackMasters && mayLackCopy)) continue;
    tally.violated(`the lease of ${task} ended, although ${mayLackMasters ? "its copy" : "the framework"} could renew it`, writer.start, expiry);
  }
  return tally.verdict();
}

function concerns({ target }: FaultWindow, hosts: readonly string[]): boolean {
  return target.split(/[/>]/).some((name) => hosts.includes(name));
}

function isBetweenAgents({ target }: FaultWindow, hosts: readonly string[]): boolean {
  return target.split(">").every((name) => hosts.includes(name));
}

/** The hosts of the tasks that renewed leases of this lineage at one time, and that still ran at another. */
export function followersAt(evidence: Evidence, lineage: string, time: number, until: number): string[] {
  return evidence.of("copyTask").flatMap(({ value: { task, host, instruction } }) => {
    const life = evidence.witnesses.byTask.get(task)?.[0];
    if (instruction.action !== "follow" || instruction.lineage !== lineage || instruction.leaseSerial === undefined || life === undefined) return [];
    const killedAt = evidence.kills(task).find(({ actor }) => actor.startsWith("framework/"))?.invokedAt ?? Infinity;
    return life.start.t < time && killedAt > time && (life.exit?.t ?? Infinity) > until ? [host] : [];
  });
}

/** Tested: copies that were shown as current, and instances at the end. */
function currentCopies(evidence: Evidence): Verdict {
  const tally = new Tally("I74");
  const writers = new Writers(evidence);
  for (const expected of evidence.of("copyExpected")) {
    const { task, maxAgeMs } = expected.value;
    const writer = writers.of(task);
    if (writer === undefined) continue;
    tally.tested();
    const { host, volume } = writer.start.value;
    const isRecent = ({ t, value }: EventOf<"setChanged">): boolean =>
      value.change === "receive" && t <= expected.t && t >= expected.t - maxAgeMs && value.host !== host && task in value.holds;
    const isOfFamily = ({ value }: EventOf<"setChanged">): boolean => writers.familyOf(value.volume) === writers.familyOf(volume);
    if (!evidence.of("setChanged").some((change) => isRecent(change) && isOfFamily(change))) {
      tally.violated(`no other host has received the data of ${task} in the last ${maxAgeMs} ms`, writer.start, expected);
    }
  }
  for (const event of evidence.of("copiesAtRest")) checkFurtherCopies(tally, event);
  return tally.verdict();
}

/** An index needs one copy. Each further one takes space, so the status must show it (21.12). */
function checkFurtherCopies(tally: Tally, event: EventOf<"copiesAtRest">): void {
  const { service, index, hosts, kept } = event.value;
  if (hosts.length <= 1) return;
  const unexplained = hosts.filter((host) => !kept.includes(host));
  if (unexplained.length === 1) tally.exempted("I74: the status shows that a further copy is kept for its history or its writes");
  else tally.violated(`instance ${index} of ${service} has copies on ${hosts.join(", ")}, and the status shows [${kept.join(", ")}] as kept`, event);
}
