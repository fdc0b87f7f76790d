/**
 * Decides whom a daemon serves. The first row that applies counts:
 *
 *     --no-require-security                       open
 *     a certificate, or a way to get one          secured
 *     --require-security                          refused
 *     --ip is a loopback address                  loopback
 *     --ip is another address                     refused
 *     passwords or JWTs, which need TLS           refused
 *     an option leads to other hosts              refused
 *     otherwise                                   loopback, unless the stored state shows other hosts
 */
import { hostOf, hostPort, isIp, isLoopback } from "../../core/model/network/host-port.ts";
import { UsageError } from "../config/usage-error.ts";

export type DaemonKind = "master" | "agent" | "services" | "cron" | "ingress";

/** `secured`: it rejects unauthenticated callers. `loopback`: only its own host reaches it. `open`: its operator has opted out. */
export type Exposure = "secured" | "loopback" | "open";

export interface ExposureFacts {
  readonly daemon: DaemonKind;
  /** Undefined if the option is not set. */
  readonly requireSecurity: boolean | undefined;
  /** It has a certificate, or a key or token from which it gets one. */
  readonly hasCertificate: boolean;
  /** It has passwords or the keys of a JWT issuer. */
  readonly hasPasswords: boolean;
  /** Undefined if the option is not set. Of an ingress, this is the address of its metrics port. */
  readonly ip: string | undefined;
  /** Undefined if the option is not set. */
  readonly advertiseHost: string | undefined;
  /** The other options that name addresses which it advertises or connects to, with their hosts. */
  readonly addresses: readonly (readonly [option: string, host: string])[];
  /** It advertises the address in its cloud's metadata. */
  readonly usesCloud: boolean;
}

export type ExposureDecision =
  /** `impliedIp` replaces the default of `--ip`. The caller must then check that the stored state shows no other hosts. */
  { readonly exposure: Exposure; readonly impliedIp?: string } | { readonly exposure: "refused"; readonly reason: string };

const FRAMEWORK_CREDENTIALS = "--identity and --token";
const CREDENTIALS: Readonly<Record<DaemonKind, string>> = {
  master: "--authority-key",
  agent: "--join-token",
  services: FRAMEWORK_CREDENTIALS,
  cron: FRAMEWORK_CREDENTIALS,
  ingress: FRAMEWORK_CREDENTIALS,
};

export function decideExposure(facts: ExposureFacts): ExposureDecision {
  const { daemon, requireSecurity, ip, advertiseHost } = facts;
  if (requireSecurity === false) return { exposure: "open" };
  if (facts.hasCertificate) return { exposure: "secured" };
  if (requireSecurity === true) return refused("require-security is set");
  if (ip !== undefined) return isLoopbackHost(ip) ? { exposure: "loopback" } : refused(`${daemon === "ingress" ? "metrics-ip" : "ip"} is ${ip}`);
  if (facts.hasPasswords) return refused("it has passwords or JWT keys, which it can require only with TLS");
  if (advertiseHost !== undefined && !isLoopbackHost(advertiseHost)) return refused(`advertise-host is ${advertiseHost}`);
  const outside = facts.addresses.find(([, host]) => !isLoopbackHost(host));
  if (outside !== undefined) return refused(`${outside[0]} names ${outside[1]}`);
  if (facts.usesCloud) return refused("cloud makes it advertise this host's address");
  return { exposure: "loopback", impliedIp: advertiseHost !== undefined && isIp(hostOf(advertiseHost)) ? hostOf(advertiseHost) : "127.0.0.1" };
}

function refused(reason: string): ExposureDecision {
  return { exposure: "refused", reason };
}

/** Also accepts the other spellings of a loopback address, such as `LOCALHOST` and `0:0:0:0:0:0:0:1`. */
export function isLoopbackHost(host: string): boolean {
  const canonical = URL.parse(`http://${hostPort(host, 80)}`)?.hostname;
  return canonical !== undefined && (isLoopback(canonical) || /^\[::ffff:7f[\da-f]{2}:[\da-f]+\]$/.test(canonical));
}

/** Whether the daemon accepts unauthenticated calls from other hosts. */
export function isOpenToOthers({ exposure, ip }: { readonly exposure: Exposure; readonly ip: string }): boolean {
  return exposure === "open" && !isLoopbackHost(ip);
}

/** Returns the test for the address of a further listener, such as the port for Prometheus. */
export function listenerRule({ exposure }: { readonly exposure: Exposure }): (host: string) => boolean {
  return (host) => exposure !== "loopback" || isLoopbackHost(host);
}

export function exposureError(daemon: DaemonKind, reason: string): UsageError {
  const subject = daemon === "services" || daemon === "cron" ? `${daemon} instance` : daemon;
  const loopback = daemon === "ingress" ? "--metrics-ip" : "--ip";
  return new UsageError(`this ${subject} has no certificate, so it may serve only its own host, but ${reason}`, {
    remedy:
      `Create a secured cluster with mesarch setup, or give it ${CREDENTIALS[daemon]} (see docs/cluster/security.md). ` +
      `To serve anyone who can reach it, add --no-require-security. To serve only this host, set ${loopback} 127.0.0.1.`,
  });
}
