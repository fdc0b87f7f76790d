/**
 * Turns failed links into problems, and decides which other problems they explain (29.3).
 *
 *   the failure of                      one problem names
 *   most links of most hosts            the network
 *   most links of a host                that host
 *   another link, in either direction   its two hosts
 */
import type * as Wire from "../../../wire/gen/mesarch/v1/links.ts";
import { areMostPeers, failsOn, isMinor, losesLargeSegments, PORT_KINDS, type PortKind, type Symptom, SYMPTOMS } from "../network/links.ts";
import { command, type Condition, type Known } from "./problem.ts";

type FailedLinks = Known<Wire.FailedLinks>;
type FailedLink = Known<Wire.FailedLink>;

const MAX_NAMED = 9;
const MAX_PROBLEMS = 20;

export function linkConditions(failed: FailedLinks | undefined): Condition[] {
  if (failed === undefined || failed.links.length === 0) return [];
  const { links, hosts, unlisted, cutOff } = failed;
  const linksOf = (host: string): FailedLink[] => links.filter(({ from, to }) => from === host || to === host);
  const ends = endsOf(links);
  const faulty = [...ends.keys()].filter((host) => areMostPeers(endsOf(linksOf(host)).size - 1, hosts));
  const others = links.filter(({ from, to }) => !faulty.includes(from) && !faulty.includes(to));
  const pairs = [...Map.groupBy(others, ({ from, to }) => [from, to].sort().join(" ")).values()];
  if (2 * faulty.length > hosts || unlisted > 0 || faulty.length + pairs.length > MAX_PROBLEMS) {
    // A port that is closed everywhere must not hide another fault. Minor links come last, so the unlisted ones are minor too.
    const minor = links.filter(isMinor);
    const serious = minor.length === 0 ? [] : linkConditions({ ...failed, links: links.filter((link) => !isMinor(link)), unlisted: 0 });
    const areSeparate = serious.length > 0 && serious[0]!.subject !== "network";
    return areSeparate ? [...serious, networkCondition(minor)] : [networkCondition(links)];
  }
  const ofHost = (host: string): Condition => {
    const [name, peers] = [ends.get(host)!, endsOf(linksOf(host))];
    peers.delete(host);
    const problem = conditionOf(linksOf(host), name, `The links of host ${name} fail`, `the links of ${name} with ${listOf(peers.values())} fail`);
    return cutOff.some((each) => each.host === host)
      ? { ...problem, cause: `${problem.cause}. ${name} gets no new containers in the cluster network` }
      : problem;
  };
  const ofPair = (both: FailedLink[]): Condition => {
    const names = listOf(endsOf(both).values());
    return conditionOf(both, names, `The link between ${names} fails`, `the link between ${names} fails`);
  };
  return [...faulty.map(ofHost), ...pairs.map(ofPair)];
}

/** The ports on which a failure makes a running daemon look absent: when others connect to its host, and when its host connects to others. */
const NEEDS = {
  agent: { inbound: [], outbound: ["master"] },
  master: { inbound: ["master", "etcd", "etcdPeer"], outbound: ["etcd", "etcdPeer"] },
  etcd: { inbound: ["etcd", "etcdPeer"], outbound: ["etcdPeer"] },
  ingress: { inbound: [], outbound: ["master", "services"] },
} as const;

/** Whether a failed link explains why the daemon on the host with this name or address seems to be down. */
export function explainsAbsence(failed: FailedLinks | undefined, daemon: keyof typeof NEEDS, host: string): boolean {
  const links = failed === undefined ? [] : [...failed.links, ...failed.recent];
  const inbound = links.filter(({ to, toName }) => to === host || toName === host);
  const outbound = links.filter(({ from, fromName }) => from === host || fromName === host);
  if (inbound.some(({ stopped }) => stopped.includes(daemon))) return false;
  if ([...inbound, ...outbound].some(losesLargeSegments)) return true;
  return inbound.some((link) => failsOn(link, ...NEEDS[daemon].inbound)) || outbound.some((link) => failsOn(link, ...NEEDS[daemon].outbound));
}

/** For example "traffic from h1 to h2 gets no answer on TCP 6050 (master)". */
export function describeFailures(links: readonly FailedLink[]): string {
  const all = links.flatMap((link) => link.failures.map((failure) => ({ link, ...failure })));
  const parts = Array.from(
    Map.groupBy(all, ({ symptom }) => symptom),
    ([symptom, some]) => {
      const ports = some.map(({ kind, port }) => `${kind === "tunnel" ? "UDP" : "TCP"} ${port} (${PORT_KINDS[kind as PortKind] ?? kind})`);
      const { fromName, toName } = some[0]!.link;
      const from = some.every(({ link }) => link.fromName === fromName) ? ` from ${fromName}` : "";
      const to = some.every(({ link }) => link.toName === toName) ? ` to ${toName}` : "";
      const when = some.some(({ isIntermittent }) => isIntermittent) ? " at times" : "";
      return `traffic${from}${to} ${SYMPTOMS[symptom as Symptom] ?? symptom}${when} on ${listOf(new Set(ports))}`;
    },
  );
  return parts.sort().join("; ");
}

function networkCondition(links: readonly FailedLink[]): Condition {
  return conditionOf(links, "network", "Many links between hosts fail", `the links between ${listOf(endsOf(links).values())} fail`);
}

function conditionOf(links: readonly FailedLink[], subject: string, title: string, summary: string): Condition {
  const isLarge = links.some(({ failures }) => failures.some(({ symptom }) => symptom === "large"));
  const step = isLarge
    ? "Compare the MTU of their interfaces with that of the network between them."
    : "Check the network between them, and allow these ports in their firewalls and in your provider's.";
  return {
    code: codeOf(links),
    subject,
    title,
    cause: `${summary}: ${describeFailures(links)}`,
    remedy: `The hosts are running. ${step} docs/recover/failed-links.md has the steps.`,
    commands: [command("doctor")],
  };
}

/** Scripts rely on the exit code of `mesarch status`, so an upgrade behind an unchanged firewall must not change it. */
function codeOf(links: readonly FailedLink[]): Condition["code"] {
  if (links.every(isMinor)) return "link_port_closed";
  return links.some((link) => failsOn(link, "tunnel")) ? "tunnel_failed" : "link_failed";
}

/** Returns the names of the hosts, by address. */
function endsOf(links: readonly FailedLink[]): Map<string, string> {
  return new Map(links.flatMap(({ from, fromName, to, toName }) => [[from, fromName] as const, [to, toName] as const]));
}

function listOf(items: Iterable<string>): string {
  const all = [...items].sort();
  const last = all.length > MAX_NAMED ? "others" : all.pop()!;
  return all.length === 0 ? last : `${all.slice(0, MAX_NAMED).join(", ")} and ${last}`;
}
