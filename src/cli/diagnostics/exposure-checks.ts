/** Names the daemons of 0.9.0 or earlier that would refuse to start, or serve fewer callers, after their upgrade. */
import { hostOf } from "../../core/model/network/host-port.ts";
import { readZooKeeperUrl } from "../../core/model/zookeeper-url.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { decideExposure, type ExposureFacts, isLoopbackHost } from "../security/exposure.ts";
import { type ClusterFacts, daemonsOf } from "./cluster-facts.ts";
import { requestFlags } from "./daemon-flags.ts";
import { type Finding, skipped, someOf, warning } from "./finding.ts";
import type { DaemonFlags } from "./tenant-checks.ts";

export interface RunningDaemon extends Pick<DaemonFlags, "kind" | "name"> {
  /** The host that it advertises. */
  readonly host: string;
  /** It has proved its identity to the masters. */
  readonly hasIdentity: boolean;
  /** Undefined if they cannot be read. */
  readonly flags: DaemonFlags["flags"] | undefined;
}

export interface ExposureReading {
  readonly daemons: readonly RunningDaemon[];
  readonly instances: readonly { readonly framework: string; readonly url: string }[];
  /** The leader accepts unauthenticated calls from other hosts. */
  readonly isOpen: boolean;
}

type Effect = "refuses" | "loopback" | "requires";

const AFFECTED_RELEASE = /^0\.\d\./;
/** The reader has to act on each daemon, so a finding names more of them than other checks do. */
const MAX_NAMED = 50;
const STEP =
  "Before the upgrade, secure the cluster as in docs/cluster/security.md, or keep it open: set require-security: false in the file of each " +
  "of these daemons, or MESARCH_REQUIRE_SECURITY=false in its environment. 0.9.0 accepts both, but does not report them.";
const EFFECTS: Readonly<Record<Effect, string>> = {
  refuses: "have no certificate, and will refuse to start",
  loopback: "have no certificate, and will listen only on loopback, or refuse to start if an option names another address",
  requires: "have a certificate, and will reject callers without credentials",
};

export async function examineExposure(operator: OperatorClient, facts: ClusterFacts | undefined): Promise<Finding[]> {
  if (facts === undefined) return [];
  const { masters } = facts;
  const agents = facts.agents.filter(({ record }) => record?.standing?.$case !== "goneAt");
  const versions = [...masters.map(({ version }) => version), ...agents.map(({ record }) => record?.version)];
  if (!versions.some((version) => AFFECTED_RELEASE.test(version ?? ""))) return [];
  const read = (await Promise.all(daemonsOf(masters, agents).map((daemon) => requestFlags(operator, daemon)))).flat();
  const flagsByDaemon = new Map(read.map(({ kind, name, flags }) => [`${kind} ${name}`, flags]));
  const running = (kind: RunningDaemon["kind"], name: string, address: string, hasIdentity: boolean): RunningDaemon => {
    return { kind, name, host: hostOf(address), hasIdentity, flags: flagsByDaemon.get(`${kind} ${name}`) };
  };
  const daemons = [
    ...masters.map(({ name, address }) => running("master", name, address, false)),
    ...agents.map(({ record }) => running("agent", record?.info?.hostname ?? "", record?.address ?? "", record?.principal !== undefined)),
  ];
  const instances = await Promise.all(["services", "cron"].map((framework) => instancesOf(operator, framework, facts.isStale)));
  return checkExposure({ daemons, instances: instances.flat(), isOpen: facts.status.open !== undefined });
}

/** A cluster need not run the framework. */
async function instancesOf(operator: OperatorClient, framework: string, allowStale: boolean): Promise<ExposureReading["instances"]> {
  const found = await operator.findFramework(framework, { allowStale }).catch(() => undefined);
  return found === undefined ? [] : [...new Set([found.url, ...(found.standbys?.urls ?? [])])].map((url) => ({ framework, url }));
}

export function checkExposure({ daemons, instances, isOpen }: ExposureReading): Finding[] {
  const earlier = daemons.filter(({ flags }) => flags !== undefined && flags["exposure"] === undefined);
  const unread = daemons.filter(({ flags, host }) => flags === undefined && !isLoopbackHost(host));
  const mayBeEarlier = earlier.length > 0 || (isOpen && daemons.every(({ flags }) => flags === undefined));
  if (!mayBeEarlier) return [];
  const hasOtherHosts = new Set(daemons.map(({ host }) => host).filter((host) => !isLoopbackHost(host))).size > 1;
  const affected = [
    ...earlier.map((daemon) => ({ name: `${daemon.kind} ${daemon.name}`, effect: effectOnDaemon(daemon, hasOtherHosts) })),
    ...instances.map(({ framework, url }) => ({ name: `${framework} at ${url}`, effect: effectOnInstance(url, isOpen, hasOtherHosts) })),
  ];
  const findings = Object.entries(EFFECTS).flatMap(([effect, text]) => {
    const names = affected.filter((each) => each.effect === effect).map(({ name }) => name);
    return names.length === 0 ? [] : [warning("upgrade", `after the upgrade from 0.9.0, these daemons ${text}: ${someOf(names, MAX_NAMED)}`, STEP)];
  });
  if (unread.length === 0) return findings;
  const names = someOf(
    unread.map(({ kind, name }) => `${kind} ${name}`),
    MAX_NAMED,
  );
  const message = `the options of these daemons were not read, and those without require-security are affected by the upgrade from 0.9.0: ${names}`;
  return [...findings, skipped("upgrade", message, STEP)];
}

function effectOnDaemon(daemon: RunningDaemon, hasOtherHosts: boolean): Effect | undefined {
  if (daemon.flags?.["require_security"] === "true") return undefined;
  const decision = decideExposure(factsOf(daemon));
  if (decision.exposure === "refused") return "refuses";
  if (decision.exposure === "secured") return "requires";
  if (decision.impliedIp === undefined) return undefined;
  return hasOtherHosts ? "refuses" : "loopback";
}

/** An instance reports no options, but its URL shows whether it has a certificate, and which address it advertises. */
function effectOnInstance(text: string, isOpen: boolean, hasOtherHosts: boolean): Effect | undefined {
  const url = URL.parse(text);
  if (url === null) return undefined;
  if (url.protocol === "https:") return isOpen ? "requires" : undefined;
  if (isLoopbackHost(url.hostname)) return undefined;
  return hasOtherHosts ? "refuses" : "loopback";
}

/** The flags do not show whether a value is the default, so it is taken to be. */
function factsOf({ kind, hasIdentity, flags = {} }: RunningDaemon): ExposureFacts {
  const has = (...names: string[]): boolean => names.some((name) => flags[name] !== undefined);
  const zooKeeper = readZooKeeperUrl(flags["zk"] ?? "");
  const addresses = [
    ...(flags["masters"] ?? flags["etcd_endpoints"] ?? "").replaceAll(/https?:\/\//g, "").split(","),
    ...(zooKeeper.ok ? zooKeeper.value.servers : [flags["zk"] ?? ""]),
    flags["detected_address"] ?? "",
  ];
  return {
    daemon: kind,
    requireSecurity: undefined,
    hasCertificate: hasIdentity || has("authority_key", "tls_cert", "join_token"),
    hasPasswords: has("credentials", "http_credentials", "jwt_keys"),
    ip: flags["ip"] === "0.0.0.0" ? undefined : flags["ip"],
    advertiseHost: flags["advertise_host"],
    addresses: addresses.filter((address) => address !== "").map((address) => ["an option", hostOf(address)]),
    usesCloud: has("cloud"),
  };
}
