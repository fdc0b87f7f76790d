/** Runs an agent process from its configuration until it is stopped, is removed from the cluster, or fails. */
import type { AgentOptions } from "../../agent/assembly/agent-start-options.ts";
import { type RunningAgent, startAgent } from "../../agent/assembly/start-agent.ts";
import { type WorkPaths, workPaths } from "../../agent/checkpoint/paths.ts";
import { DuplicateAgentError, readRefusal, storeRefusal, takeReclaimRequest } from "../../agent/checkpoint/refusal-file.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import { providerOf, watchPreemption, withInstanceMetadata } from "../cloud/cloud.ts";
import { mesosAgentFlags } from "../config/mesos-flags.ts";
import { agentSecurity, learnedMasters } from "../security/agent-security.ts";
import { loadPolicy } from "../security/load-policy.ts";
import { anySignal } from "../../util/async/abort.ts";
import { Scope } from "../../util/async/scope.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { createLogger, type Logger } from "../../telemetry/logs/logger.ts";
import { startTelemetry } from "../../telemetry/start.ts";
import { variablesOf } from "../config/executor-variables.ts";
import { domainOf } from "../../core/model/domains.ts";
import type { DaemonSignals } from "../io.ts";
import { openAuditLog, logDenials } from "../../security/audit-log.ts";
import type { Exposed } from "../security/daemon-exposure.ts";
import { isOpenToOthers, listenerRule } from "../security/exposure.ts";
import { refuseOtherHosts, runOnSingleHost } from "../security/single-host.ts";
import { givenDockerConfig } from "./given-docker-config.ts";
import { advertisedAddress, ownAddressChange } from "./advertised-address.ts";
import { advertisedIp } from "../../util/net/own-address.ts";
import { readinessNotifier } from "./systemd-notify.ts";
import { watchFiles } from "./watch-files.ts";
import { readDaemonPorts } from "../host/daemon-ports.ts";
import { hostPaths, isInstalled, isManaged, writtenDirectories } from "../host/layout.ts";
import { enableMtuProbing } from "../host/mtu-probing.ts";
import { buildInfo, version } from "../version.ts";
import { tuneHeap } from "../../util/heap/tune-heap.ts";
import type { ImpliedIpv6 } from "./listen-address.ts";

/** Resolves after a clean stop, or when the agent was marked gone. Otherwise rejects with an error for the operator. */
export async function runAgent(config: AgentConfig & Exposed & ImpliedIpv6, signals: DaemonSignals, configFile?: string): Promise<void> {
  if (config.isLoopbackImplied) await refuseOtherHosts("agent", learnedMasters(config.workDir));
  // Other agents do not need the memory of these modules.
  const read = async (signal: AbortSignal): Promise<string[]> =>
    (await import("../security/cluster-addresses.ts")).addressesAtMasters(config.masters, signal);
  return runOnSingleHost({ daemon: "agent", config, read }, signals, (checked) => serve(config, checked, configFile));
}

async function serve(
  given: AgentConfig & Exposed & ImpliedIpv6,
  { signal, onHangup }: Omit<DaemonSignals, typeof Symbol.dispose>,
  configFile?: string,
): Promise<void> {
  const paths = workPaths(given.workDir);
  const refusal = await readRefusal(paths);
  if (refusal !== undefined) throw refusal;
  using _heap = tuneHeap("quiet");
  const log = createLogger({
    service: "mesarch-agent",
    role: "agent",
    name: given.hostname,
    level: given.logLevel,
    ...(given.logFile === undefined ? {} : { file: given.logFile, onRotation: onHangup }),
  });
  const config = await withInstanceMetadata(given, { log, signal });
  const notifyReady = readinessNotifier(log);
  const instance = `${config.hostname}:${config.grpcPort}`;
  await using telemetry = await startTelemetry({
    role: "agent",
    version: version(),
    name: config.hostname,
    instance,
    log,
    mayListenOn: listenerRule(config),
  });
  const reloadContext = { log, onHangup };
  using security = await agentSecurity(config, reloadContext);
  telemetry.instruments.open.observe((report) => report(isOpenToOthers(config) ? 1 : 0));
  // An upgrade does not repeat setup or join, and the agent is the only daemon that runs as root.
  if (isManaged("agent", configFile)) await enableMtuProbing(hostPaths("/"));
  const daemonPorts = { what: "the ports of this host's daemons", read: () => readDaemonPorts(hostPaths("/")) };
  const options: AgentOptions = {
    security,
    audit: logDenials(log, config.auditLog === undefined ? undefined : openAuditLog(config.auditLog, log, onHangup), given.isIpv6Implied),
    policy: await loadPolicy(config, reloadContext),
    masters: config.masters,
    workDirectory: config.workDir,
    hostname: config.hostname,
    listen: config.ip,
    port: config.grpcPort,
    httpPort: config.httpPort,
    executorSocket: config.domainSocketLocation,
    allowDrills: config.allowDrills,
    allowExec: config.allowExec,
    logFile: config.logFile,
    isolation: config.isolation,
    defaultContainerDns: config.defaultContainerDns,
    serviceNames: config.serviceNames,
    networks: { configurations: config.networkCniConfigDir, plugins: config.networkCniPluginsDir },
    images: {
      registry: config.dockerRegistry,
      credentials: config.dockerConfig === undefined ? undefined : await givenDockerConfig(config.dockerConfig, log),
      plainRegistries: config.plainRegistries,
      insecureRegistries: config.insecureRegistries,
      mirrors: config.registryMirrors,
      configDirectories: config.registryConfigDirs,
      kept: config.keepImages,
      containerd: config.containerd,
      stallMs: config.fetcherStallTimeout,
    },
    flags: mesosAgentFlags(config),
    build: buildInfo(),
    version: version(),
    ...(config.resources === undefined ? {} : { resources: config.resources }),
    revocableResources: config.revocableResources,
    gpuDevices: config.nvidiaGpuDevices?.map(Number),
    attributes: config.attributes,
    domain: config.domain === undefined ? undefined : domainOf(config.domain),
    sandboxKeepMs: config.gcDelay,
    diskFreeShare: config.gcDiskHeadroom,
    logs: { bytes: config.taskLogSize, kept: config.taskLogFiles },
    taskTelemetry: config.taskTelemetry,
    fetcher: {
      cacheBytes: config.fetcherCacheSize,
      stallMs: config.fetcherStallTimeout,
      frameworksHome: config.frameworksHome,
      hadoopHome: config.hadoopHome,
    },
    acceptsOpenPorts: !config.requireProtection,
    sharesCloudMetadata: config.shareCloudMetadata,
    ...(config.cgroups === "off" ? { controlGroup: undefined } : {}),
    swaps: !config.cgroupsLimitSwap,
    capsCpus: config.cgroupsEnableCfs,
    executorVariables: variablesOf(config.executorEnvironmentVariables),
    processesPerTask: config.pidsLimit,
    seccompProfile: config.seccompProfile,
    ports: { intervalMs: config.containerPortsWatchInterval, isEnforced: config.enforceContainerPorts },
    daemonPorts: isInstalled("agent", configFile) ? await watchFiles(daemonPorts, reloadContext) : undefined,
    hostDirectories: isInstalled("agent", configFile) ? writtenDirectories() : undefined,
    disk: { intervalMs: config.containerDiskWatchInterval, isEnforced: config.enforceContainerDiskQuota },
    diskLimits: config.diskLimits,
    reserveDisk: diskReservation(config, isInstalled("agent", configFile)),
    timings: {
      updateRetryMs: config.updateRetry,
      updateRetryMaxMs: config.updateRetryMax,
      killGraceMs: config.killGrace,
      executorRegistrationMs: config.executorRegistrationTimeout,
    },
  };
  const address = await advertisedAddress(config, log);
  let isReclaiming = await takeReclaimRequest(paths);
  let recordedStarts: number | undefined;
  // Masters expect one address for each incarnation, so the agent restarts within this process. Its tasks keep running.
  for (let hasMoved = false; ; hasMoved = true) {
    const advertiseHost = address.current;
    if (hasMoved || config.detectedAddress !== undefined) security?.renewFor?.(advertiseHost);
    await using agent = await startAgent(
      { ...options, advertiseHost, ip: advertisedIp({ ip: config.ip, advertiseHost }) },
      { telemetry, isReclaiming, recordedStarts },
    );
    const cloud = config.drainOnPreemption ? providerOf(config) : undefined;
    await using background = new Scope("host");
    if (cloud !== undefined) background.run((ended) => watchPreemption(cloud, agent.setPreemption, { log, signal: ended }));
    if (!hasMoved) notifyReady();
    using stopped = anySignal([signal, background.signal]);
    // A clone with memory must not continue as the same process, even if it advertises the same address (8.22).
    const moved =
      config.advertiseHost === undefined ? address.nextChange(stopped.signal) : ownAddressChange(advertiseHost, config.masters, stopped.signal);
    const isRestarting = await Promise.race([moved, untilDone(agent, paths, log)]);
    if (!isRestarting) return;
    recordedStarts = agent.left?.recordedStarts;
    isReclaiming &&= !agent.state.confirmedOnce;
  }
}

/** By default, the agents of developers and tests allocate nothing. */
function diskReservation({ reserveDisk }: AgentConfig, isHostsAgent: boolean): AgentOptions["reserveDisk"] {
  const isOn = reserveDisk === "auto" ? isHostsAgent && process.platform === "linux" : reserveDisk === "on";
  return isOn ? { etcdDirectory: isHostsAgent ? hostPaths("/").state("etcd") : undefined } : undefined;
}

/** Resolves with true if the agent is to start again. */
async function untilDone(agent: RunningAgent, paths: WorkPaths, log: Logger): Promise<boolean> {
  try {
    await agent.done;
    return false;
  } catch (cause) {
    if (agent.left?.reason !== "duplicate") throw cause;
    const { message, isFinal, recordedStarts } = agent.left;
    if (recordedStarts !== undefined) {
      log.info("this host has returned to an earlier state, so the agent starts again");
      return true;
    }
    if (isFinal !== true) {
      throw new MesarchError("conflict", message, {
        remedy: "Each agent needs its own work directory. Do not start an agent on a copy of another agent's.",
        cause,
      });
    }
    // If this fails, the next start is refused again.
    await storeRefusal(paths, message).catch(() => {});
    throw new DuplicateAgentError(message);
  }
}
