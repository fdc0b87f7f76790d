/** Applies the decision of exposure.ts to a daemon's configuration. */
import { existsSync } from "node:fs";
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { hostOf, isIp } from "../../core/model/network/host-port.ts";
import { readZooKeeperUrl } from "../../core/model/zookeeper-url.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import type { FrameworkConfig } from "../config/framework-options.ts";
import type { IngressConfig } from "../config/ingress-options.ts";
import type { MasterConfig } from "../config/master-options.ts";
import { type DaemonKind, decideExposure, type Exposure, type ExposureDecision, exposureError, type ExposureFacts } from "./exposure.ts";

export interface DaemonConfigs {
  readonly master: MasterConfig;
  readonly agent: AgentConfig;
  readonly services: FrameworkConfig;
  readonly cron: FrameworkConfig;
  readonly ingress: IngressConfig;
}

export interface Exposed {
  readonly exposure: Exposure;
  readonly requireSecurity: boolean;
  /** The daemon listens on loopback although `--ip` is not set. */
  readonly isLoopbackImplied: boolean;
}

interface Configuration<C> {
  readonly values: C;
  readonly origins: { readonly ip: string };
}

type OwnFacts = Pick<ExposureFacts, "hasCertificate"> & Partial<ExposureFacts>;

const FACTS: { readonly [K in DaemonKind]: (config: DaemonConfigs[K]) => OwnFacts } = {
  master: (config) => ({
    hasCertificate: (config.authorityKey ?? config.tlsCert) !== undefined,
    hasPasswords: (config.credentials ?? config.httpCredentials ?? config.jwtKeys) !== undefined,
    // Masters find each other through etcd, and publish their address in ZooKeeper.
    addresses: [...hostsOf("etcd-endpoints", config.etcdEndpoints.map(withoutScheme)), ...hostsOf("zk", zooKeeperServers(config.zk))],
    usesCloud: config.cloud !== undefined,
  }),
  agent: (config) => ({
    hasCertificate: (config.joinToken ?? config.tlsCert) !== undefined || existsSync(workPaths(config.workDir).identity),
    hasPasswords: (config.httpCredentials ?? config.jwtKeys) !== undefined,
    addresses: [
      ...hostsOf("masters", config.masters),
      ...hostsOf("detected-address", config.detectedAddress === undefined ? [] : [config.detectedAddress]),
      // A name in offers is only a label, but an address determines where other hosts expect this agent.
      ...hostsOf("hostname", isIp(config.hostname) ? [config.hostname] : []),
    ],
    usesCloud: config.cloud !== undefined,
  }),
  services: frameworkFacts,
  cron: frameworkFacts,
  // Its other ports are public, and it accepts no commands.
  ingress: ({ identity, metricsIp, metricsPort }) => ({ hasCertificate: identity !== undefined, ip: metricsPort === 0 ? "127.0.0.1" : metricsIp }),
};

/** Returns the configuration with the effective values of `ip` and `require-security`. Throws if the daemon must not start. */
export function withExposure<K extends DaemonKind, T extends Configuration<DaemonConfigs[K]>>(daemon: K, compiled: T): T & Configuration<Exposed> {
  const { values, origins } = compiled;
  const decision = decisionFor(daemon, compiled);
  if (decision.exposure === "refused") throw exposureError(daemon, decision.reason);
  const { exposure, impliedIp } = decision;
  const exposed: Exposed = { exposure, requireSecurity: exposure === "secured", isLoopbackImplied: impliedIp !== undefined };
  const [ip, origin] = impliedIp === undefined ? [values.ip, origins.ip] : [impliedIp, "default without credentials"];
  const effective: Configuration<Exposed & { readonly ip: string }> = { values: { ...values, ...exposed, ip }, origins: { ...origins, ip: origin } };
  return { ...compiled, ...effective };
}

/** Returns the refusal of `withExposure` as a problem of the configuration. */
export function exposureProblems<K extends DaemonKind>(daemon: K, compiled: Configuration<DaemonConfigs[K]>): string[] {
  const decision = decisionFor(daemon, compiled);
  if (decision.exposure !== "refused") return [];
  const { message, remedy } = exposureError(daemon, decision.reason);
  return [`${message}. ${remedy}`];
}

function decisionFor<K extends DaemonKind>(daemon: K, { values, origins }: Configuration<DaemonConfigs[K]>): ExposureDecision {
  return decideExposure({
    daemon,
    requireSecurity: values.requireSecurity,
    ip: origins.ip === "default" ? undefined : values.ip,
    advertiseHost: values.advertiseHost,
    hasPasswords: false,
    addresses: [],
    usesCloud: false,
    ...FACTS[daemon](values),
  });
}

function frameworkFacts({ identity, masters }: FrameworkConfig): OwnFacts {
  return { hasCertificate: identity !== undefined, addresses: hostsOf("masters", masters) };
}

function hostsOf(option: string, addresses: readonly string[]): ExposureFacts["addresses"] {
  return addresses.map((address) => [option, hostOf(address)]);
}

function withoutScheme(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

/** A URL in a file is not read, so it counts as another host. */
function zooKeeperServers(url: string | undefined): readonly string[] {
  if (url === undefined) return [];
  const read = readZooKeeperUrl(url);
  return read.ok ? read.value.servers : [url];
}
