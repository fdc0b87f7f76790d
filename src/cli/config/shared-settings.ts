/** The settings that should be the same on all masters: which of them a new master inherits, and how they are shown for a comparison. */
import { isAnyAddress, isLoopback } from "../../core/model/network/host-port.ts";
import { kebab, type Option } from "./declare.ts";
import { type MasterConfig, masterOptions } from "./master-options.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface SharedSettings {
  /** By their keys in master.yaml. */
  readonly options: Record<string, string>;
  readonly variables: Record<string, string>;
  /** The names of the options and variables that are set, but are not safe to copy. */
  readonly withheld: string[];
}

/** These hold no secret, and refer to nothing on their host. */
export const INHERITED_OPTIONS = [
  "cluster",
  "httpRelay",
  "allowDrills",
  "expectSpareMaster",
  "etcdCompaction",
  "backupInterval",
  "backupKeep",
  "leaseTtl",
  "peerHeartbeat",
  "peerSilence",
  "warmUp",
  "agentPingInterval",
  "agentPingTimeout",
  "hostCheckInterval",
  "unreachablePerMinute",
  "unreachableRetention",
  "launchResend",
  "killGrace",
  "offerTimeout",
  "schedulerHeartbeat",
  "resubscribeWindow",
  "lostByMasterGrace",
  "weights",
  "filterGpuResources",
  "rootSubmissions",
  "trustedFrameworks",
  "separateUsers",
  "requireMemoryLimit",
  "publicLeader",
] as const satisfies readonly (keyof MasterConfig)[];

/** These may name a file or hold a secret, or need an option that does. */
export const WITHHELD_OPTIONS = [
  "acls",
  "credentials",
  "httpCredentials",
  "taskPrivileges",
  "rateLimits",
  "zk",
  "backupCopy",
  "auditLog",
  "jwtKeys",
  "jwtIssuer",
  "jwtAudience",
  "jwtSubjects",
  "jwtPrincipalClaim",
  "jwtPrincipalPrefix",
  "jwtClaimRules",
  "sso",
] as const satisfies readonly (keyof MasterConfig)[];

/** A master that lacks one of these would admit other callers, or allow or record other actions, than the rest. */
export const SECURITY_OPTIONS = [
  "acls",
  "credentials",
  "httpCredentials",
  "taskPrivileges",
  "rateLimits",
  "auditLog",
  "jwtKeys",
  "jwtIssuer",
  "jwtAudience",
  "jwtSubjects",
  "jwtPrincipalClaim",
  "jwtPrincipalPrefix",
  "jwtClaimRules",
  "sso",
  "rootSubmissions",
  "trustedFrameworks",
  "separateUsers",
  "requireMemoryLimit",
] as const satisfies readonly (keyof MasterConfig)[];

const ATTRIBUTES = "OTEL_RESOURCE_ATTRIBUTES";
/** Any other attribute may describe the host. */
const CLUSTER_ATTRIBUTE = /^(service\.namespace|deployment\.environment(\.name)?)=/;
const ENDPOINT = /^OTEL_EXPORTER_OTLP_([A-Z]+_)?ENDPOINT$/;
/** The variables whose value is a number or a keyword. */
const TUNING =
  /^OTEL_[A-Z_]*(EXPORTER|PROTOCOL|TIMEOUT|COMPRESSION|INSECURE|SAMPLER|SAMPLER_ARG|DELAY|SIZE|INTERVAL|PREFERENCE|LIMIT|LEVEL|DISABLED|PROPAGATORS)$/;
/** An export does not work as intended unless it has all of these. */
const CONNECTION = /^OTEL_(EXPORTER_OTLP_|CONFIG_FILE$)/;
/** Such a value needs no quotes in an environment file. */
const PLAIN_VALUE = /^[\w.:/,=%[\]-]{1,512}$/;
const HIDDEN = "…";

export function sharedSettings(config: MasterConfig, env: Environment): SharedSettings {
  const options = INHERITED_OPTIONS.filter((key) => shownOption(key, config[key]) !== shownOption(key, masterOptions[key].default));
  const variables = inheritedVariables(env);
  return {
    options: Object.fromEntries(options.map((key) => [kebab(key), shownOption(key, config[key])!])),
    variables,
    withheld: [
      ...WITHHELD_OPTIONS.filter((key) => config[key] !== undefined && config[key] !== "none").map(kebab),
      ...telemetryVariables(env).flatMap(([name, value]) => (variables[name] === value ? [] : name)),
    ],
  };
}

function shownOption(key: keyof MasterConfig, value: unknown): string | undefined {
  return value === undefined ? undefined : (masterOptions[key] as Option<unknown>).show(value!);
}

/** Returns none unless another host can reach the collector with them alone. A part of them would only make each export fail. */
export function inheritedVariables(env: Environment): Record<string, string> {
  const { portable = [], local = [] } = Object.groupBy(clusterVariables(env), ([name, value]) => (isPortable(name, value) ? "portable" : "local"));
  const isComplete = portable.some(([name]) => ENDPOINT.test(name)) && !local.some(([name]) => CONNECTION.test(name));
  return isComplete ? Object.fromEntries(portable) : {};
}

/** The telemetry variables without their secrets. */
export function shownVariables(env: Environment): Record<string, string> {
  const show = (name: string, value: string): string => {
    if (!ENDPOINT.test(name)) return TUNING.test(name) || name === ATTRIBUTES ? value : HIDDEN;
    const url = parseEndpoint(value);
    if (url === null) return HIDDEN;
    return mayHoldSecret(url) ? `${url.origin}/${HIDDEN}` : value;
  };
  return Object.fromEntries(clusterVariables(env).map(([name, value]) => [name, show(name, value)]));
}

/** An empty variable counts as unset. */
export function telemetryVariables(env: Environment): [name: string, value: string][] {
  return Object.entries(env).flatMap(([name, value]): [string, string][] => (name.startsWith("OTEL_") && value ? [[name, value]] : []));
}

function clusterVariables(env: Environment): [name: string, value: string][] {
  const attributes = env[ATTRIBUTES]?.split(",").map((each) => each.trim());
  return telemetryVariables({ ...env, [ATTRIBUTES]: attributes?.filter((each) => CLUSTER_ATTRIBUTE.test(each)).join() });
}

function isPortable(name: string, value: string): boolean {
  if (!PLAIN_VALUE.test(value)) return false;
  if (!ENDPOINT.test(name)) return TUNING.test(name) || name === ATTRIBUTES;
  const url = parseEndpoint(value);
  return url !== null && !mayHoldSecret(url) && !isLoopback(url.hostname) && !isAnyAddress(url.hostname);
}

/** An endpoint for gRPC needs no scheme. */
function parseEndpoint(value: string): URL | null {
  return URL.parse(/^https?:\/\//i.test(value) ? value : `http://${value}`);
}

function mayHoldSecret({ username, password, pathname, search, hash }: URL): boolean {
  return username + password + search + hash !== "" || !/^\/(v1\/(traces|metrics|logs))?$/.test(pathname);
}
