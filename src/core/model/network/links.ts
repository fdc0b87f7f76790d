/** The terms of the tests of links between hosts (docs/protocol/links.md). */
import type { LinkResult, PortFailure } from "../../../wire/gen/mesarch/v1/links.ts";
import { MAX_PATHS } from "./cluster-network.ts";

/** The agent's HTTP endpoint that tests its links, and returns a `LinkResult` for each. */
export const LINKS_ENDPOINT = "/network/links";
export const ROUND_MS = 12_000;
/** An agent's peers, and the hosts of the masters. */
export const MAX_TARGETS = 2 * MAX_PATHS;
export const CUT_OFF_PROBLEM = "most of its peers cannot reach it in the tunnel; see mesarch status";

/** The purpose of each kind of port, for messages. */
export const PORT_KINDS = {
  tunnel: "the cluster network's tunnel",
  agent: "agent",
  master: "master",
  http: "master's HTTP API",
  services: "services",
  etcd: "etcd",
  etcdPeer: "etcd's peers",
} as const;

export const SYMPTOMS = { silent: "gets no answer", refused: "is rejected", large: "loses large packets" } as const;

export type PortKind = keyof typeof PORT_KINDS;
export type Symptom = keyof typeof SYMPTOMS;

/** `unknown` shows nothing about the link: the name did not resolve, or the daemon is busy or hangs. */
export type PortOutcome = Symptom | "ok" | "unknown";

export function isSymptom(text: string): text is Symptom {
  return Object.hasOwn(SYMPTOMS, text);
}

/** Whether so many peers are most of those that test a host. A single peer cannot show which end has the fault. */
export function areMostPeers(peers: number, hosts: number): boolean {
  return peers >= 2 && 2 * peers > Math.min(MAX_PATHS, hosts - 1);
}

interface Failing {
  readonly failures: readonly Pick<PortFailure, "kind" | "symptom">[];
}

export function failsOn({ failures }: Failing, ...kinds: readonly PortKind[]): boolean {
  return failures.some(({ kind }) => kinds.includes(kind as PortKind));
}

/** Whether only ports are closed that the firewalls of earlier manuals close between hosts. Such a cluster runs its tasks. */
export function isMinor({ failures }: Failing): boolean {
  return failures.every(({ kind, symptom }) => (kind === "agent" || kind === "http") && symptom !== "large");
}

/** Outside the tunnel, that affects every port. */
export function losesLargeSegments({ failures }: Failing): boolean {
  return failures.some(({ kind, symptom }) => kind !== "tunnel" && symptom === "large");
}

/** Reads a response of `LINKS_ENDPOINT`, and drops what is invalid. */
export function parseLinkResults(text: string): LinkResult[] {
  const isValid = ({ kind, port, symptom }: PortFailure): boolean => Object.hasOwn(PORT_KINDS, kind) && Number.isInteger(port) && isSymptom(symptom);
  const copy = (each: PortFailure): PortFailure => ({ ...each, symptom: String(each.symptom), isIntermittent: Boolean(each.isIntermittent) });
  try {
    const results = (JSON.parse(text) as LinkResult[]).slice(0, MAX_TARGETS).filter(({ host }) => typeof host === "string");
    return results.map(({ host, failures }) => ({ host, failures: failures.slice(0, MAX_TARGETS).filter(isValid).map(copy) }));
  } catch {
    return [];
  }
}
