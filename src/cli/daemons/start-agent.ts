/** Composition root of an agent: checkpoint, containers, sandboxes, doors and links, and the agent itself. */
import { Agent, type AgentLeft } from "../../agent/agent.ts";
import { NestedContainers } from "../../agent/nested/nested-containers.ts";
import { Provisioner } from "../../agent/provisioner.ts";
import { makesContainers } from "../../agent/run-container.ts";
import { SandboxPaths } from "../../agent/sandbox-paths.ts";
import { AgentAccess } from "../../api/agent-access.ts";
import { systemRandom } from "../../async/system-random.ts";
import { type Clock, systemClock } from "../../async/clock.ts";
import { Scope } from "../../async/scope.ts";
import { MesarchError } from "../../base/errors.ts";
import { fileTrouble } from "../../base/file-errors.ts";
import type { Random } from "../../base/random.ts";
import { AgentAuthorities } from "../../checkpoint/agent-authorities.ts";
import { DirectoryCheckpoint } from "../../checkpoint/checkpoint.ts";
import { keepPort, readKeptPort } from "../../checkpoint/kept-port.ts";
import { MastersFile } from "../../checkpoint/known-masters.ts";
import { LaunchedSandboxLinks } from "../../checkpoint/launched-sandboxes.ts";
import { workPaths } from "../../checkpoint/paths.ts";
import { makeSocketPlace } from "../../checkpoint/socket-place.ts";
import type { HostActivity } from "../../agent/mesos-metrics.ts";
import { DurationWindow } from "../../telemetry/metrics/duration-window.ts";
import { SandboxCollector } from "../../checkpoint/sandbox-collector.ts";
import { SandboxOwners } from "../../checkpoint/sandbox-owners.ts";
import { SandboxLogs } from "../../checkpoint/sandbox-logs.ts";
import { HostChecks } from "../../checks/checks.ts";
import { openDiskLimits } from "../../containers/disk/open-disk-limits.ts";
import { findHostUser } from "../../containers/host/account.ts";
import type { HostTools } from "../../containers/host/host-tools.ts";
import { MountedGroupIpc } from "../../containers/oci/group-ipc.ts";
import { ContainerRuntime } from "../../containers/oci/runtime.ts";
import { OwnProcess } from "../../containers/host/own-process.ts";
import { ProcessContainers } from "../../containers/process-containers.ts";
import { bootId } from "../../containers/host/process-identity.ts";
import { type AgentState, hasProcess } from "../../core/agent/state.ts";
import { type ExecutorClaims, ExecutorTokens } from "../../identity/executor-tokens.ts";
import { identityCredentials } from "../../identity/channel-credentials.ts";
import { isKnownAsAgent } from "../../identity/known-as-agent.ts";
import { AttachedFiles } from "../../files/attached-files.ts";
import { makeDirectory } from "../../files/make-directory.ts";
import { FetchCache } from "../../fetcher/cache.ts";
import { SandboxFetcher } from "../../fetcher/fetcher.ts";
import { openImages } from "../../images/images.ts";
import { GrpcMasterDialer } from "../../grpc/agent-link.ts";
import { openAgentDoor } from "../../grpc/agent-operator-door.ts";
import { openAgentHttp, openExecutorSocket } from "../../http/agent-door.ts";
import type { HttpServer } from "../../http/server.ts";
import { type HostPort, hostPort } from "../../model/host-port.ts";
import { type FirewallWatchOptions, watchFirewall } from "../../networks/firewall-repair.ts";
import { openNameFiles } from "../../networks/name-files.ts";
import { openNetworks } from "../../networks/networks.ts";
import type { Checkpoint } from "../../ports/checkpoint.ts";
import type { Containers, InnerCommands, RunState } from "../../ports/containers.ts";
import type { Presented } from "../../ports/door-security.ts";
import type { MasterDialer } from "../../ports/master-links.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { audited } from "../security/audit-log.ts";
import { type AgentOptions, type CompiledAgentOptions, compileAgentOptions } from "./agent-start-options.ts";
import { openControlGroups } from "./open-control-groups.ts";
import { openOnPort } from "./open-on-port.ts";
import { withRevocations } from "../../agent/revocation-links.ts";

export interface AgentDeps {
  readonly telemetry: Telemetry;
  /** Each default is the real thing; what is given is its giver's to dispose of. */
  readonly clock?: Clock;
  readonly random?: Random;
  readonly checkpoint?: Checkpoint;
  readonly containers?: Containers & InnerCommands;
  readonly dialer?: MasterDialer;
}

export interface RunningAgent extends AsyncDisposable {
  /** host:port of its gRPC door, as told to masters. */
  readonly address: string;
  /** Undefined: it does not serve HTTP. */
  readonly httpPort: number | undefined;
  /** Resolves when it has ended; rejects when it failed. Its tasks go on either way, unless it is gone. */
  readonly done: Promise<void>;
  /** Set before `done` settles when the leader sent it away. */
  readonly left: AgentLeft | undefined;
  /** For views and tests; never changed from outside. */
  readonly state: Readonly<AgentState>;
}

const SANDBOX_CHECK_MS = 60_000;

/**
 * Starts an agent over its work directory. Rejects, touching no task, when the directory is in use
 * (`WorkDirectoryLocked`) or damaged (`CheckpointDamaged`), the port is taken, or an option is invalid.
 */
export async function startAgent(options: AgentOptions, deps: AgentDeps): Promise<RunningAgent> {
  const compiled = await compileAgentOptions(options, makeWorkDirectory);
  const scope = new Scope("agent");
  try {
    return await start(compiled, deps, scope);
  } catch (error) {
    await scope.stop();
    throw error;
  }
}

async function makeWorkDirectory(path: string): Promise<void> {
  try {
    await makeDirectory(path, 0o755);
  } catch (error) {
    throw new MesarchError("invalid", `the work directory ${path} cannot be created: ${fileTrouble(error)}`, { remedy: "Choose another with --work-dir." });
  }
}

async function start(options: CompiledAgentOptions, deps: AgentDeps, scope: Scope): Promise<RunningAgent> {
  const { telemetry, clock = systemClock, random = systemRandom } = deps;
  const { log } = telemetry;
  const { security } = options;
  const doorSecurity = audited(security?.door, options.audit);
  const paths = workPaths(options.workDirectory);
  const checkpoint = deps.checkpoint ?? (await scope.start(() => DirectoryCheckpoint.open(paths.root, random)));
  const { processes: maxProcesses, swaps } = options.commonLimits;
  const openRuntime = (): Promise<ContainerRuntime | undefined> =>
    ContainerRuntime.open({ runs: [paths.runs, paths.launched], hidden: [paths.root], maxProcesses, swaps, namedVolumes: paths.volumes, seccompProfile: options.seccompProfile }, (error) => log.debug("containers cannot be run on this host", { error }));
  const [controlGroups, found] = deps.containers === undefined ? await Promise.all([openControlGroups(options, scope, clock, log), openRuntime()]) : [];
  const runtime = controlGroups && found;
  if (runtime === undefined && makesContainers(options.isolation)) {
    throw new MesarchError("refused", `this host cannot isolate tasks as requested (${[...options.isolation].join(", ")})`, {
      remedy: "The agent needs root, control groups, and runc and unshare (packages runc and util-linux). Install them, or omit --isolation.",
    });
  }
  const diskLimits = await openDiskLimits({
    choice: options.diskLimits,
    sandbox: paths.sandbox,
    quotas: paths.quotas,
    disks: paths.disks,
    areTasksEnded: options.disk.isEnforced,
    onQuotaProblem: (error) => log.warn("project quotas for tasks cannot be set", { error }),
    onMountProblem: (error) => log.warn("the file system of a sandbox cannot be mounted", { error }),
  });
  const openRuns = (directory: string, tools?: HostTools): Promise<ProcessContainers> =>
    scope.start(() =>
      ProcessContainers.open({ directory, clock, logs: options.logs, disk: options.disk, diskLimiter: diskLimits.chosen, controlGroups, gpus: options.gpus, runtime, tools, onProblem: (about, error) => log.warn(`${about}; trying again`, { error }) }),
    );
  const processes = deps.containers === undefined ? await openRuns(paths.runs) : undefined;
  const containers = deps.containers ?? processes!;
  const dialer = deps.dialer ?? new GrpcMasterDialer({ credentials: security?.material && identityCredentials({ log, material: security.material, server: "master" }) });
  if (deps.dialer === undefined) scope.defer(() => (dialer as GrpcMasterDialer)[Symbol.dispose]());

  // Needed before the agent is there, since masters are told the port: until then nothing is known to have ended.
  let agent: Agent | undefined;
  let launched: NestedContainers | undefined;
  const logs = new SandboxLogs({ sandbox: (id) => paths.sandbox(agent?.runOf(id) ?? id), mayStillWrite: (id) => agent?.holdsLive(id) ?? true, clock });
  const access = new AgentAccess({ policy: options.policy, facts: () => agent?.mesos, runOf: (id) => agent?.runOf(id) ?? id });
  const drills = options.allowDrills ? new OwnProcess(log) : undefined;
  const door = await scope.start(() => openAgentDoor({ host: options.listen, port: options.port, logs, drills, access, security: doorSecurity }));
  const owners = security && (await SandboxOwners.open(paths.owners));
  const sandboxes = await scope.start(
    () =>
      new SandboxCollector({
        owners,
        limits: diskLimits,
        maxKept: diskLimits.chosen?.maxKept,
        directory: paths.sandboxes,
        isHeld: (runId) => (agent?.holds(runId) ?? true) || launched?.holds(runId) === true,
        keepMs: options.sandboxKeepMs,
        freeShare: options.diskFreeShare,
        checkMs: SANDBOX_CHECK_MS,
        clock,
        onProblem: (runId, error) => log.warn("cannot remove a sandbox", { run: runId, error }),
      }),
  );

  const executorTokens = await ExecutorTokens.open(paths.executorKey, security !== undefined);
  const httpSecurity = security && {
    ...security.door,
    isNeighbour: (address: string) => agent?.hasAddress(address) === true,
    callerOf: (shown: Presented) => executorTokens?.grantOf(shown.authorization) ?? security.door.callerOf(shown),
  };
  const openHttp = (listen: HostPort): Promise<HttpServer> =>
    openAgentHttp({ listen, hostname: options.advertiseHost, log, security: audited(httpSecurity, options.audit), facts: (caller, path) => access.factsFor(caller, path), executors: () => agent?.executors });
  const http = options.http && (await openOnPort({ ...options.http, before: await readKeptPort(paths.httpPort) }, openHttp, log));
  if (http !== undefined && options.http?.isPortFixed === false) {
    await keepPort(paths.httpPort, http.port).catch((error: unknown) => log.warn("cannot save the HTTP API port for the next start", { error }));
  }
  if (http !== undefined) scope.defer(() => http.close());
  const { executorSocket } = options;
  if (executorSocket !== undefined) {
    await makeSocketPlace(executorSocket);
    const socket = await openExecutorSocket(executorSocket, { log, security: audited(httpSecurity, options.audit), executors: () => agent?.executors });
    scope.defer(() => socket.close());
  }
  const sandboxPaths = new SandboxPaths({
    workDirectory: paths.root,
    agentId: () => agent?.state.identity.agentId ?? "",
    sandbox: paths.sandbox,
    known: () => agent?.mesos.sandboxes() ?? [],
    launched: (container) => launched?.sandboxOf(container),
  });
  const files = new AttachedFiles(sandboxPaths);
  if (options.logFile !== undefined) files.attach("/slave/log", options.logFile);

  const address = hostPort(options.advertiseHost, door.port);
  const settings = {
    ...options.timings,
    info: http === undefined ? options.info : { ...options.info, port: http.port },
    resources: options.resources,
    address,
    ip: options.ip,
    executorSocket,
    bootId: bootId(),
    incarnation: { starts: checkpoint.starts, nonce: random.hex(8) },
    givesTokens: executorTokens !== undefined,
  };
  const knownMasters = await MastersFile.open(paths.masters, (error) => log.warn("cannot save the addresses of masters for the next start", { error }));
  const flags = http === undefined ? options.flags : [...options.flags, { name: "port", value: String(http.port) }];
  const cache = await FetchCache.open(paths.fetched, options.fetcher.cacheBytes);
  const fetches = { succeeded: 0, failed: 0 };
  const fetcherFor = (runs: string): SandboxFetcher => new SandboxFetcher({ ...options.fetcher, runs, limits: diskLimits, cache, counts: fetches, tools: processes?.tools, clock });
  if (processes !== undefined) {
    const others = await openRuns(paths.launched, processes.tools);
    launched = await NestedContainers.open({
      containers: others,
      streams: others.streams,
      taskStreams: processes.streams,
      taskOf: (runId) => agent?.containerOf(runId),
      sandboxes: new LaunchedSandboxLinks(sandboxes),
      fetcher: fetcherFor(paths.launched),
      clock,
      signal: scope.signal,
      random,
      onProblem: (about, error) => log.warn(`${about}, launched by an operator`, { error }),
    });
  }
  const activity: HostActivity = { sandboxes, pullTimes: new DurationWindow(), recoverySeconds: undefined };
  const images =
    runtime &&
    (await scope.start(async () =>
      openImages({
        ...options.images,
        directory: paths.images,
        freeShare: options.diskFreeShare,
        onProgress: (image, line) => log.info(`container image ${line}`, { image }),
        onPulled: (durationMs) => activity.pullTimes.add(durationMs),
        onProblem: (error) => log.warn("cannot remove unused images", { error }),
      }),
    ));
  const mesos = { activity, images, flags, files, fetches: { counts: fetches, cache }, build: options.build, logFile: options.logFile, sandboxes: sandboxPaths, sandboxKeepMs: options.sandboxKeepMs, ownerOfForgotten: owners && ((run: string) => owners.find(run)), launched: options.allowExec ? launched : undefined };
  const onRun = (runId: string, state: RunState): void => launched?.taskChanged(runId, state);
  const networks = openNetworks({ ...options.networks, directory: paths.networks });
  const nameFiles = openNameFiles({
    defaults: options.dnsDefaults,
    hostIp: options.ip,
    onUnreachableServers: (substitutes) => log.warn("containers cannot reach this host's name servers; set --default-container-dns", { substitutes }),
  });
  const checks = new HostChecks({ commands: containers, clock, namespaceOf: (runId) => networks.namespaceOf(runId), onTrouble: (error) => log.warn("cannot run a task's check", { error }) });
  const provisioner = new Provisioner({
    isolation: options.isolation,
    findUser: findHostUser,
    groupIpc: runtime && new MountedGroupIpc(paths.ipc),
    images,
    networks: runtime && networks,
    nameFiles,
  });
  const authorities = new AgentAuthorities({
    material: () => security?.material?.(),
    isKnownBy: async (ca) => http !== undefined && isKnownAsAgent({ host: options.ip, port: http.port }, ca),
    sandboxes: () => [...(agent?.state.executors.values() ?? [])].filter((run) => run.phase === "running" && hasProcess(run)).map(({ id }) => paths.sandbox(id)),
    clock,
    onProblem: (sandbox, error) => log.warn("cannot write the agent's CA certificates to an executor's sandbox; retrying", { sandbox, error }),
  });
  const ports = { introduceTo: (sandbox: string) => authorities.give(sandbox), checkpoint, containers, checks, fetcher: fetcherFor(paths.runs), provisioner, sandboxes, portBounds: options.ports, dialer: security?.revocations === undefined ? dialer : withRevocations(dialer, security.revocations, () => agent?.state.identity.clusterId ?? ""), knownMasters, clock, random, telemetry, mesos, onRun, certificateDoubt: security?.doubts && (() => security.doubts!().join("; ")), acceptsAnyIssuer: options.acceptsAnyIssuer, executorToken: executorTokens && ((executor: ExecutorClaims) => executorTokens.tokenOf(executor)) };
  const running = await scope.start(() => Agent.start(settings, options.masters, ports));
  agent = running;
  activity.recoverySeconds = process.uptime();
  scope.run((signal) => authorities.keep(signal));
  const firewall: FirewallWatchOptions = {
    repair: (signal) => networks.repairFirewall(signal),
    clock,
    onRestored: (containers) => log.info("restored the firewall rules of running containers", { containers }),
    onError: (error) => log.warn("cannot restore the firewall rules of running containers; retrying", { error }),
  };
  if (runtime !== undefined) scope.run((signal) => watchFirewall(firewall, signal));
  launched?.begin();
  // When it ends by itself, what it stood on goes too. One that is gone takes along what operators launched on it.
  const ended = async (): Promise<void> => {
    if (running.left?.reason === "gone") await launched?.endAll().catch(() => {});
    await scope.stop();
  };
  running.done.then(ended, () => {});
  return {
    address,
    httpPort: http?.port,
    done: scope.done,
    state: running.state,
    get left() {
      return running.left;
    },
    [Symbol.asyncDispose]: () => scope.stop(),
  };
}
