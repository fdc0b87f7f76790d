/** Runs an ingress from its configuration, until it is stopped. */
import { hostname } from "node:os";
import { hostPort } from "../../core/model/network/host-port.ts";
import { connectionCapacity, hostLimits } from "../../ingress/capacity.ts";
import { bufferBytes } from "../../ingress/haproxy/config.ts";
import { serveIngress } from "../../ingress/daemon.ts";
import { openDirectory } from "../../ingress/directory.ts";
import { findHaproxy } from "../../ingress/haproxy/program.ts";
import { HostWatcher } from "../../ingress/host-facts.ts";
import { Ingress } from "../../ingress/ingress.ts";
import { listenAddress } from "../../ingress/listen-address.ts";
import type { TraceSettings } from "../../ingress/settings.ts";
import { ClusterRanges } from "../../ingress/spans/cluster-ranges.ts";
import { ApiClient } from "../../sdk/delegation/api-client.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { createLogger } from "../../telemetry/logs/logger.ts";
import { serveMetrics } from "../../telemetry/metrics/prometheus-server.ts";
import { startTelemetry } from "../../telemetry/start.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { Scope } from "../../util/async/scope.ts";
import { ownAddresses } from "../../util/net/own-address.ts";
import type { IngressConfig } from "../config/ingress-options.ts";
import type { DaemonSignals } from "../io.ts";
import type { Exposed } from "../security/daemon-exposure.ts";
import { listenerRule } from "../security/exposure.ts";
import { version } from "../version.ts";
import { advertisedAddress } from "./advertised-address.ts";
import { enrol } from "./run-framework.ts";
import { readinessNotifier } from "./systemd-notify.ts";
import { tuneHeap } from "../../util/heap/tune-heap.ts";

const role = "ingress";

export async function runIngress(config: IngressConfig & Exposed, { signal, onHangup }: DaemonSignals): Promise<void> {
  using _heap = tuneHeap("quiet");
  const { masters, identity, stateDir: directory, logFile, logLevel: level, metricsIp, metricsPort } = config;
  const name = hostname();
  const log = createLogger({ service: `mesarch-${role}`, role, name, level, ...(logFile !== undefined && { file: logFile, onRotation: onHangup }) });
  const address = await advertisedAddress(config, log);
  const notifyReady = readinessNotifier(log);
  const program = await findHaproxy(config.haproxy);
  await using _lock = await openDirectory(directory);
  const instance = hostPort(address.current, config.healthPort);
  const mayListenOn = listenerRule(config);
  await using telemetry = await startTelemetry({ role, version: version(), name, instance, namespace: config.telemetryNamespace, log, mayListenOn });
  if (metricsPort !== 0) serveMetrics({ host: metricsIp, port: metricsPort }, () => telemetry.metricsPage(), log);
  await enrol(config, log, signal, "viewer");
  if (signal.aborted) return;
  using operator = new OperatorClient({ masters, identity, mastersFile: identity && `${identity}.masters`, log });
  const ingress = await Ingress.start({
    ...config,
    ip: await listenAddress(config.ip),
    connectTimeoutMs: config.connectTimeout,
    responseTimeoutMs: config.responseTimeout,
    trustedProxies: config.trustedProxies ?? [],
    tracing: traceSettings(config, telemetry),
    reservedPorts: config.reservedPorts?.map(Number),
    connectionCapacity: connectionCapacity(hostLimits(), bufferBytes(config.maxHeaderSize)),
    program,
    directory,
    get advertiseHost() {
      return address.current;
    },
    log,
    now: () => performance.now(),
  });
  await using background = new Scope("address");
  background.run(async (ended) => {
    while (!ended.aborted) await address.nextChange(ended);
  });
  const ownHosts = (): string[] => [...ownAddresses(), address.current, name];
  const host = await HostWatcher.open({ directory, operator, ownHosts, now: () => performance.now() });
  notifyReady();
  await serveIngress(ingress, host, new ClusterRanges(operator), new ApiClient({ name: "services", operator, identity }), telemetry, signal);
  log.info(`HAProxy keeps serving. To stop it, run: mesarch ingress stop --state-dir ${directory}`);
}

/** Without an export, the instances' spans would get parents that never arrive. */
function traceSettings({ traceRequests, traceClients = [], traceClientsRate }: IngressConfig, telemetry: Telemetry): TraceSettings | undefined {
  if (traceRequests === 0 && traceClients.length === 0) return undefined;
  // It is false only if no span at all is exported.
  if (telemetry.keepsFailovers) return { share: traceRequests, trustedClients: traceClients, trustedRate: traceClientsRate };
  telemetry.log.warn("no request is traced, because the ingress exports no spans; set OTEL_EXPORTER_OTLP_ENDPOINT, and a sampler that is not off");
  return undefined;
}
