/** Runs an instance of a built-in framework from its configuration, until it is stopped or the masters refuse it. */
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { delay } from "../../util/async/abort.ts";
import { advertisedHost } from "../../util/net/own-address.ts";
import { hostPort, isIp } from "../../core/model/network/host-port.ts";
import type { HostOptions } from "../../frameworks/common/host.ts";
import { logDenials, openAuditLog } from "../../security/audit-log.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import { StoredIdentity } from "../../security/stored-identity.ts";
import { createLogger, type Logger } from "../../telemetry/logs/logger.ts";
import { startTelemetry } from "../../telemetry/start.ts";
import type { FrameworkConfig } from "../config/framework-options.ts";
import type { DaemonSignals } from "../io.ts";
import type { Exposed } from "../security/daemon-exposure.ts";
import { isOpenToOthers, listenerRule } from "../security/exposure.ts";
import { runOnSingleHost } from "../security/single-host.ts";
import { readToken } from "../security/join-token.ts";
import { version } from "../version.ts";
import { frameworkReporting } from "./framework-reporting.ts";
import { readinessNotifier } from "./systemd-notify.ts";
import { tuneHeap } from "../../util/heap/tune-heap.ts";
import type { ImpliedIpv6 } from "./listen-address.ts";

export function runFramework(
  role: "services" | "cron",
  config: FrameworkConfig & Exposed & ImpliedIpv6,
  signals: DaemonSignals,
  host: (options: HostOptions) => Promise<void>,
): Promise<void> {
  // Other instances do not need the memory of these modules.
  const read = async (signal: AbortSignal): Promise<string[]> =>
    (await import("../security/cluster-addresses.ts")).addressesAtMasters(config.masters, signal);
  return runOnSingleHost({ daemon: role, config, read }, signals, (checked) => serve(role, config, checked, host));
}

async function serve(
  role: "services" | "cron",
  config: FrameworkConfig & Exposed & ImpliedIpv6,
  { signal, onHangup }: Omit<DaemonSignals, typeof Symbol.dispose>,
  host: (options: HostOptions) => Promise<void>,
): Promise<void> {
  using _heap = tuneHeap("quiet");
  const { masters, identity, ip, apiPort: port, logFile, auditLog, telemetryNamespace: namespace } = config;
  const [name, advertiseHost] = [hostname(), advertisedHost(config)];
  const log = createLogger({
    service: `mesarch-${role}`,
    role,
    name,
    level: config.logLevel,
    ...(logFile !== undefined && { file: logFile, onRotation: onHangup }),
  });
  const onListening = readinessNotifier(log);
  const instance = hostPort(advertiseHost, port);
  await using telemetry = await startTelemetry({ role, version: version(), name, instance, namespace, log, mayListenOn: listenerRule(config) });
  telemetry.instruments.open.observe((report) => report(isOpenToOthers(config) ? 1 : 0));
  telemetry.instruments.problems.observe((report) => {
    if (telemetry.exportFailure() !== undefined) report(1, { kind: "telemetry", subject: role, severity: "warning" });
  });
  await enrol(config, log, signal, "framework");
  if (signal.aborted) return;
  const audit = logDenials(log, auditLog === undefined ? undefined : openAuditLog(auditLog, log, onHangup), config.isIpv6Implied);
  const own = identity === undefined ? undefined : loadIdentity(identity);
  const principal = own?.grant?.principal ?? "";
  if (own !== undefined) warnIfHostUnnamed(new X509Certificate(own.chain), advertiseHost, log);
  const mastersFile = identity && `${identity}.masters`;
  await host({
    masters,
    mastersFile,
    identity,
    requiresCredentials: config.requireSecurity,
    principal,
    ip,
    port,
    advertiseHost,
    signal,
    onListening,
    reporting: frameworkReporting(telemetry, audit),
  });
}

/** The command line verifies the principal, but other HTTPS clients verify the host. */
function warnIfHostUnnamed(certificate: X509Certificate, host: string, log: Logger): void {
  if ((isIp(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined) return;
  log.warn(`the certificate does not name ${host}, so clients such as curl will reject the API at that address`, {
    names: certificate.subjectAltName,
  });
}

/** Obtains the first certificate, or a new one after a revocation. It waits while no master is available. */
export async function enrol(
  { identity: path, token: given, masters }: Pick<FrameworkConfig, "identity" | "token" | "masters">,
  log: Logger,
  signal: AbortSignal,
  kind: string,
): Promise<void> {
  if (path === undefined || given === undefined) return;
  // The token file may have been removed after its use.
  const token = await readToken(given, "token", kind).catch((error: unknown) => (existsSync(path) ? undefined : Promise.reject(error)));
  const stored = new StoredIdentity({ path, token, masters: () => masters, log });
  await stored.settled();
  while (stored.identity === undefined && !signal.aborted) await delay(100, signal).catch(() => {});
}
