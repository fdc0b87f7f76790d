/** Runs a master process from its configuration until it is stopped or fails. */
import { dirname } from "node:path";
import { anySignal, delay } from "../../util/async/abort.ts";
import { DiskWatch } from "../../util/files/disk-watch.ts";
import type { MasterConfig } from "../config/master-options.ts";
import { withInstanceMetadata } from "../cloud/cloud.ts";
import { mesosFlags } from "../config/mesos-flags.ts";
import { defaultSuspicionSettings } from "../../core/election/suspicion.ts";
import { checkIntervalFor, defaultMasterSettings } from "../../core/master/step/settings.ts";
import { expiryWarnings, validities } from "../../master/etcd/expiry.ts";
import type { EtcdTls } from "../../master/etcd/options.ts";
import { AttachedFiles } from "../../api/host/attached-files.ts";
import { ChoreFailures } from "../../master/reporting/chore-failures.ts";
import type { OwnFacts } from "../../master/reporting/mesos-report.ts";
import { defaultMasterOptions } from "../../master/options.ts";
import { domainOf } from "../../core/model/domains.ts";
import { defaultPorts, hostOf, hostPort } from "../../core/model/network/host-port.ts";
import { type RateLimits, readRateLimits } from "../../core/model/bounds/rate-limits.ts";
import type { ZooKeeperAccess } from "../../core/model/zookeeper-url.ts";
import type { StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import { createLogger, type Logger } from "../../telemetry/logs/logger.ts";
import { startTelemetry } from "../../telemetry/start.ts";
import { masterSecurity } from "../security/master-security.ts";
import { etcdAccess } from "./etcd-access.ts";
import { keepEtcdDefragmented } from "./etcd-defragmentation.ts";
import { keepEtcdCertificate, rememberEtcdMembers } from "./etcd-upkeep.ts";
import { loadJsonOption } from "./json-option.ts";
import { masterBackups } from "./master-backups.ts";
import { checkMasterDisks } from "./master-disks.ts";
import { effectiveConfig, loadMasterPolicy } from "../security/master-policy.ts";
import type { Master } from "../../master/master.ts";
import { openAuditLog, logDenials } from "../../security/audit-log.ts";
import type { DaemonSignals } from "../io.ts";
import { defaultPrefix, type JwtDefaults } from "../security/jwt-verifier.ts";
import { addressesInEtcd } from "../security/cluster-addresses.ts";
import type { Exposed } from "../security/daemon-exposure.ts";
import { isOpenToOthers, listenerRule } from "../security/exposure.ts";
import { runOnSingleHost } from "../security/single-host.ts";
import { advertisedHost, advertisedIp } from "../../util/net/own-address.ts";
import { watchFiles, type ReloadContext } from "./watch-files.ts";
import { type MasterProcessOptions, startMaster } from "../../master/assembly/start-master.ts";
import { buildInfo, version } from "../version.ts";
import { isInstalled, writtenDirectories } from "../host/layout.ts";
import { readinessNotifier } from "./systemd-notify.ts";
import { zooKeeperAccess } from "./zookeeper-access.ts";
import { ETCD_PORTS } from "../host/layout.ts";
import type { ImpliedIpv6 } from "./listen-address.ts";
import { ownCommand } from "../../util/programs/own-command.ts";

const ETCD_CHECK_INTERVAL_MS = 1_000;
const OPEN_WARNING = "anyone who can reach the leader can control this cluster: it runs with --no-require-security";

/** Resolves after a clean stop. Otherwise rejects with an error for the operator. */
export function runMaster(config: MasterConfig & Exposed & ImpliedIpv6, signals: DaemonSignals, configFile?: string): Promise<void> {
  const read = (signal: AbortSignal): Promise<string[]> => addressesInEtcd(config, signal);
  return runOnSingleHost({ daemon: "master", config, read }, signals, (checked) => serve(config, checked, configFile));
}

async function serve(
  given: MasterConfig & Exposed & ImpliedIpv6,
  { signal, onHangup }: Omit<DaemonSignals, typeof Symbol.dispose>,
  configFile?: string,
): Promise<void> {
  const log = createLogger({
    service: "mesarch-master",
    role: "master",
    name: given.name,
    level: given.logLevel,
    ...(given.logFile === undefined ? {} : { file: given.logFile, onRotation: onHangup }),
  });
  const config = await withInstanceMetadata(given, { log, signal });
  const notifyReady = readinessNotifier(log);
  await using telemetry = await startTelemetry({ role: "master", version: version(), name: config.name, log, mayListenOn: listenerRule(config) });
  const open = isOpenToOthers(config) ? OPEN_WARNING : undefined;
  telemetry.instruments.open.observe((report) => report(open === undefined ? 0 : 1));
  if (config.requireSecurity && config.etcdCert === undefined)
    log.warn("this master connects to etcd without a client certificate: any process that reaches etcd, such as a task, can take over the cluster");
  const audit = logDenials(log, config.auditLog === undefined ? undefined : openAuditLog(config.auditLog, log, onHangup), given.isIpv6Implied);
  const reloadContext = { log, onHangup };
  const chores = new ChoreFailures(config.name);
  await keepEtcdCertificate(config, log, chores);
  const configured = await processOptions(config, reloadContext);
  let { zooKeeper } = configured;
  const warnings = (): readonly string[] => [...(configured.security?.doubts?.() ?? []), ...(zooKeeper?.tls ? expiryWarnings(validities(zooKeeper.tls, "zk"), Date.now()) : [])];
  // The programs of a backup must also end if the master fails.
  const ended = new AbortController();
  using upkeep = anySignal([signal, ended.signal]);
  const backups = masterBackups(config, telemetry, upkeep.signal);
  const hasMasterPerEtcdMember = config.etcdCaKey !== undefined && config.etcdMembersFile !== undefined;
  const etcdPeerPort = hasMasterPerEtcdMember ? ETCD_PORTS.peer : undefined;
  const files = [config.logFile, config.auditLog, config.etcdMembersFile].map((file) => file && dirname(file));
  using watch = new DiskWatch([...(isInstalled("master", configFile) ? writtenDirectories() : []), config.backupDir, ...files]);
  const failedDisks = await checkMasterDisks(config, log, upkeep.signal);
  const reports = { open, chores, disks: () => watch.disks, failedDisks, hasMasterPerEtcdMember, etcdPeerPort, doubts: warnings, backup: () => backups.status() };
  const http = configured.http && { ...configured.http, waitsForPort: isInstalled("master", configFile) };
  const options = { ...configured, ...(http && { http }), audit, master: { ...configured.master, ...reports } };
  const onStoreError = (error: StoreUnavailable): void => log.debug("etcd", { error });
  const running = await startMaster({ ...options, etcd: { ...options.etcd, onTrouble: onStoreError, onDoubt: (warning) => log.warn(warning) } }, telemetry);
  const { tls: known } = options.etcd;
  if (known !== undefined) {
    const read = async (): Promise<EtcdTls> => (await etcdAccess(config)).tls!;
    await watchFiles({ what: "the certificates for etcd", read, known, onChange: (tls) => running.renewTls(tls) }, reloadContext);
  }
  if (zooKeeper !== undefined) {
    const read = async (): Promise<ZooKeeperAccess> => (await zooKeeperAccess(config))!;
    const onChange = (changed: ZooKeeperAccess): void => running.publishAt((zooKeeper = changed));
    await watchFiles({ what: "the servers, credentials and certificates for ZooKeeper", read, known: zooKeeper, onChange }, reloadContext);
  }
  const { rateLimits } = options.master;
  if (rateLimits !== undefined) {
    const onChange = (rates: RateLimits): void => running.master.schedulers.changeRates(rates);
    await watchFiles({ what: "the rate limits", read: () => rateLimitsOf(config.rateLimits!), known: rateLimits, onChange }, reloadContext);
  }
  log.info("master up", { address: running.address, http: running.httpPort, etcd: config.etcdEndpoints });
  notifyReady();
  const isReached = (): boolean => running.master.views.view.clusterId !== "";
  void warnUntilEtcdResponds(isReached, () => running.etcdErrors.describeFirstContact(), log, signal);
  void running.probeAdvertisedAddress(signal).then((other) => {
    if (other !== undefined) log.warn(`this master advertises the address ${running.address}, but ${other}: set --advertise-host to an address that reaches it`);
  });
  void backups.run(() => running.master.views.view.clusterId);
  void keepEtcdDefragmented(config, { backups, chores, log, signal: upkeep.signal });
  const stopped = Promise.withResolvers<void>();
  signal.addEventListener("abort", () => stopped.resolve(), { once: true });
  if (signal.aborted) stopped.resolve();
  try {
    await Promise.race([stopped.promise, running.done]);
  } finally {
    ended.abort();
    await running.stop();
  }
}

/** Until etcd first responds, checks every second and logs its endpoints and their errors whenever that description changes. */
async function warnUntilEtcdResponds(isReached: () => boolean, describe: () => string, log: Logger, signal: AbortSignal): Promise<void> {
  for (let lastWarning = ""; ; ) {
    await delay(ETCD_CHECK_INTERVAL_MS, signal).catch(() => {});
    if (signal.aborted || isReached()) return;
    const description = describe();
    if (description !== lastWarning) log.warn(`etcd cannot be reached yet: ${description}`);
    lastWarning = description;
  }
}

function httpOptions(config: MasterConfig): NonNullable<MasterProcessOptions["http"]> {
  return {
    listen: { host: hostOf(config.ip), port: config.httpPort ?? defaultPorts.http },
    isPortFixed: config.httpPort !== undefined,
    hostname: advertisedHost(config),
    ip: advertisedIp(config),
    relay: config.httpRelay,
  };
}

async function processOptions(config: MasterConfig, reloadContext: ReloadContext): Promise<MasterProcessOptions> {
  let master: Master | undefined;
  const policy = await loadMasterPolicy(config, () => master?.meta, reloadContext);
  const jwtDefaults = (): JwtDefaults | undefined => master?.meta && { prefixesJwts: master.meta.prefixesJwts, separatesUsers: policy.separatesUsers };
  const { memberCounts, ...membership } = await rememberEtcdMembers(config, reloadContext.log);
  return {
    security: await masterSecurity(config, policy, reloadContext, jwtDefaults),
    onCreated: (created) => void (master = created),
    listen: hostPort(config.ip, config.grpcPort),
    ...(config.httpPort === 0 ? {} : { http: httpOptions(config) }),
    master: {
      ...defaultMasterOptions,
      name: config.name,
      version: version(),
      advertiseHost: advertisedHost(config),
      expectsSpareMaster: config.expectSpareMaster,
      memberCounts,
      compactsStore: config.etcdCompaction,
      leaseTtlSeconds: config.leaseTtl / 1000,
      heartbeatMs: config.peerHeartbeat,
      suspicion: { ...defaultSuspicionSettings, silenceMs: config.peerSilence },
      warmUpRounds: config.warmUp ? defaultMasterOptions.warmUpRounds : 0,
      weights: new Map(config.weights.map((pair) => pair.split("=") as [string, string]).map(([role, weight]) => [role, Number(weight)])),
      rateLimits: config.rateLimits === undefined ? undefined : await rateLimitsOf(config.rateLimits),
      machine: {
        ...defaultMasterSettings,
        hostCheckIntervalMs: checkIntervalFor(config.hostCheckInterval, config.peerHeartbeat),
        agentPingIntervalMs: config.agentPingInterval,
        agentPingTimeoutMs: config.agentPingTimeout,
        schedulerHeartbeatMs: config.schedulerHeartbeat,
        offerTimeoutMs: config.offerTimeout,
        launchResendMs: config.launchResend,
        unreachablePerMinute: config.unreachablePerMinute,
        lostByMasterGraceSeconds: config.lostByMasterGrace / 1000,
        resubscribeWindowMs: config.resubscribeWindow,
        unreachableRetentionSeconds: config.unreachableRetention / 1000,
        killGraceMs: config.killGrace,
        filterGpuResources: config.filterGpuResources,
        policy,
        domain: config.domain === undefined ? undefined : domainOf(config.domain),
      },
    },
    etcd: { ...(await etcdAccess(config)), ...membership },
    zooKeeper: await zooKeeperAccess(config),
    allowDrills: config.allowDrills,
    program: ownCommand(),
    mesos: ownFacts(config, () => ({ ...effectiveConfig(config, policy), jwtDefaultPrefix: defaultPrefix(jwtDefaults()) })),
  };
}

function rateLimitsOf(configured: string): Promise<RateLimits> {
  return loadJsonOption("rate-limits", configured, readRateLimits);
}

function ownFacts(config: MasterConfig, current: () => MasterConfig): OwnFacts {
  const files = new AttachedFiles();
  if (config.logFile !== undefined) files.attach("/master/log", config.logFile);
  return {
    get flags() {
      return mesosFlags(current(), process.env);
    },
    files,
    build: buildInfo(),
  };
}
