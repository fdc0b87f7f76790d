/** Assembles an agent process from its subsystems. The order matters: they stop in reverse. */
import { Agent } from "../../agent/agent.ts";
import type { AgentLeft } from "../outputs.ts";
import type { HostActivity } from "../reporting/mesos-metrics.ts";
import { AgentAccess } from "../../api/agent/agent-access.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { Scope } from "../../util/async/scope.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import type { Random } from "../../util/base/random.ts";
import { DirectoryCheckpoint } from "../checkpoint/checkpoint.ts";
import { MastersFile } from "../checkpoint/known-masters.ts";
import { workPaths } from "../checkpoint/paths.ts";
import { readHistory } from "../checkpoint/process-history.ts";
import { bootId } from "../containers/host/process-identity.ts";
import type { AgentState } from "../../core/agent/state.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { ExecutorTokens } from "../../security/executor-tokens.ts";
import { FileDiskProbe } from "../checkpoint/file-disk-probe.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import type { Checkpoint } from "../../core/interfaces/checkpoint.ts";
import type { Containers, InnerCommands } from "../../core/interfaces/containers.ts";
import type { MasterDialer } from "../../core/interfaces/master-links.ts";
import { DurationWindow } from "../../telemetry/metrics/duration-window.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { AgentPorts } from "../agent-ports.ts";
import type { AgentProcessInfo } from "../reporting/mesos-report.ts";
import { ServicesClient, withServicesInstances } from "../services-api/services-client.ts";
import { killDaemonsOfDeleted } from "../util/own-daemon.ts";
import { AgentReference } from "./agent-reference.ts";
import { type AgentOptions, compileAgentOptions, type CompiledAgentOptions } from "./agent-start-options.ts";
import type { Assembly } from "./assembly.ts";
import { withHostAccess } from "./host-access.ts";
import { openCopies } from "./open-copies.ts";
import { openFirewall } from "./open-firewall.ts";
import { openPrivatePorts } from "./open-private-ports.ts";
import { openForwarder, withForwarder } from "./open-forwarder.ts";
import { openOutputExport, startOutputExport } from "./open-output-export.ts";
import { openPortGuard } from "./open-port-guard.ts";
import { openProvisioning } from "./open-provisioning.ts";
import { openFetchers, openLogTimes, openSandboxes } from "./open-sandboxes.ts";
import { executorAuthorities, openDialer, openGrpcServer, openHttpServers } from "./open-servers.ts";
import { openLeftovers, openNestedContainers, openTaskHost } from "./open-task-host.ts";
import { openVolumes } from "./open-volumes.ts";
import { ownMachine } from "./own-machine.ts";
import { startSpaceGuard } from "./start-space-guard.ts";
import { startUsageReports } from "./start-usage-reports.ts";
import { taskOperations } from "./task-operations.ts";
import { watchDisks } from "./watch-disks.ts";
import { openClusterNetwork } from "./open-cluster-network.ts";
import { startLinkTests } from "./link-tests.ts";

export interface AgentDeps {
  readonly telemetry: Telemetry;
  /** The start counter continues above this one, if the work directory has a lower one (8.22). */
  readonly recordedStarts?: number | undefined;
  readonly isReclaiming?: boolean | undefined;
  /** Tests can inject the following dependencies, and must dispose of them. */
  readonly clock?: Clock;
  readonly random?: Random;
  readonly checkpoint?: Checkpoint;
  readonly containers?: Containers & InnerCommands;
  readonly dialer?: MasterDialer;
}

export interface RunningAgent extends AsyncDisposable {
  /** The host:port of its gRPC server, as reported to the masters. */
  readonly address: string;
  /** Undefined if it does not serve HTTP. */
  readonly httpPort: number | undefined;
  /** Resolves when the agent has stopped, and rejects if it failed. Its tasks keep running unless it was marked gone. */
  readonly done: Promise<void>;
  /** Set before `done` settles if the leader made the agent leave. */
  readonly left: AgentLeft | undefined;
  /** For views and tests, which must not modify it. */
  readonly state: Readonly<AgentState>;
  readonly setPreemption: Agent["setPreemption"];
}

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
    throw new MesarchError("invalid", `the work directory ${path} cannot be created: ${fileTrouble(error)}`, {
      remedy: "Choose another with --work-dir.",
    });
  }
}

async function start(options: CompiledAgentOptions, deps: AgentDeps, scope: Scope): Promise<RunningAgent> {
  const { telemetry, clock = systemClock, random = systemRandom } = deps;
  const { log } = telemetry;
  const { security } = options;
  const paths = workPaths(options.workDirectory);
  const reference = new AgentReference();
  const services = new ServicesClient(() => security?.material?.());
  const assembly: Assembly = { options, paths, scope, clock, random, log, agent: reference, services };

  const checkpoint = deps.checkpoint ?? (await scope.start(() => DirectoryCheckpoint.open(paths.root, random, deps.recordedStarts)));
  if (checkpoint.starts === 1) await killDaemonsOfDeleted(paths.root);
  const host = await openTaskHost(assembly, deps.containers);
  const firewall = openFirewall(assembly);
  const portGuard = await openPortGuard(assembly, host, firewall);
  const { snapshots, ...volumes } = await openVolumes(assembly, host, checkpoint);
  const forwarder = await openForwarder(assembly);
  reference.forwarder = forwarder;
  const privatePorts = await openPrivatePorts(assembly, host, firewall);
  reference.privatePorts = privatePorts;
  const masters = withHostAccess(openDialer(assembly, deps.dialer), privatePorts.receive, reference.clusterId);
  const dialer = withServicesInstances(withForwarder(masters, forwarder, reference.clusterId), services, reference.clusterId);
  const network = await openClusterNetwork(assembly, host, firewall);
  const links = startLinkTests(assembly, network);
  const access = new AgentAccess({ policy: options.policy, facts: reference.report, runOf: reference.runOf });
  const logTimes = await openLogTimes(assembly, host);
  const port = await openGrpcServer(assembly, access, taskOperations(assembly, host.processes?.streams), logTimes);
  const address = hostPort(options.advertiseHost, port);
  reference.address = address;
  const output = await openOutputExport(assembly, telemetry, logTimes);
  const { collector, owners, mesosPaths, files } = await openSandboxes(assembly, host, logTimes, output);
  const executorTokens = await ExecutorTokens.open(paths.executorKey, security !== undefined);
  const httpPort = await openHttpServers(assembly, access, executorTokens, network, links.tester);
  const knownMasters = await MastersFile.open(paths.masters, (error) =>
    log.warn("cannot save the addresses of masters for the next start", { error }),
  );
  const fetchers = await openFetchers(assembly, host);
  const nested = await openNestedContainers(assembly, host, collector, fetchers.forRuns(paths.launched), network.isolation.isolateNestedUser);
  reference.nested = nested;
  const activity: HostActivity = { sandboxes: collector, pullTimes: new DurationWindow(), recoverySeconds: undefined };
  const { provisioner, images, checks, startFirewallWatch } = await openProvisioning(assembly, host, activity, forwarder, network, firewall);
  const authorities = executorAuthorities(assembly, httpPort);

  const incarnation = { starts: checkpoint.starts, nonce: random.hex(8) };
  const processes = await readHistory(paths.diskCheck);
  const diskProbe = new FileDiskProbe(paths.root, (diskChecks) => [...processes, { ...incarnation, diskChecks }]);
  const settings = {
    ...options.timings,
    info: httpPort === undefined ? options.info : { ...options.info, port: httpPort },
    resources: options.resources,
    revocable: options.revocable,
    address,
    ip: options.ip,
    executorSocket: options.executorSocket,
    version: options.version,
    bootId: bootId(),
    incarnation,
    history: { processes },
    isReclaiming: deps.isReclaiming,
    givesTokens: executorTokens !== undefined,
    executorVariables: options.executorVariables,
    capsCpus: options.capsCpus && host.controlGroups !== undefined,
  };
  if (options.capsCpus && !settings.capsCpus) log.warn("--cgroups-enable-cfs has no effect, because this host has no control groups for tasks");
  const mesos: AgentProcessInfo = {
    activity,
    images,
    flags: httpPort === undefined ? options.flags : [...options.flags, { name: "port", value: String(httpPort) }],
    files,
    fetches: { counts: fetchers.counts, cache: fetchers.cache },
    build: options.build,
    logFile: options.logFile,
    sandboxes: mesosPaths,
    sandboxKeepMs: options.sandboxKeepMs,
    ownerOfRemovedRun: owners && ((runId) => owners.find(runId)),
    launched: options.allowExec ? nested : undefined,
  };
  const ports: AgentPorts = {
    checkpoint,
    containers: host.containers,
    leftovers: openLeftovers(assembly, host),
    checks,
    fetcher: fetchers.forRuns(paths.runs),
    provisioner,
    sandboxes: collector,
    ...volumes,
    copies: openCopies(assembly, snapshots, network.isolation.connections),
    dialer: links.attachTo(dialer),
    knownMasters,
    network: network.member,
    clock,
    random,
    telemetry,
    mesos,
    portBounds: options.ports,
    protectPorts: privatePorts.protect,
    isolateUser: network.isolation.isolateUser,
    evicted: portGuard?.evicted,
    disks: watchDisks(assembly),
    diskProbe: deps.checkpoint === undefined ? diskProbe : undefined,
    ownMachine: await ownMachine(options.advertiseHost, port, paths.root),
    diskChecks: () => diskProbe.diskChecks,
    launchObstacle: () => host.launchHealth.cause,
    runtimeFailure: () => host.launchHealth.runtimeFailure,
    introduceTo: (sandbox) => authorities.install(sandbox),
    namesTasks: options.taskTelemetry.includes("names"),
    exportOutput: output && ((runId, source) => output.begin(runId, source)),
    onRun: (runId, state) => nested?.taskChanged(runId, state),
    certificateDoubt: security?.doubts && (() => security.doubts!().join("; ")),
    executorToken: executorTokens && ((executor) => executorTokens.tokenOf(executor)),
  };
  const agent = await scope.start(() => Agent.start(settings, options.masters, ports));
  reference.agent = agent;
  activity.recoverySeconds = process.uptime();
  scope.run((signal) => authorities.keepCurrent(signal));
  scope.run((signal) => host.launchHealth.run(signal));
  network.isolation.start(agent.state);
  startUsageReports(assembly, agent.state, host.containers, volumes.taskVolumes);
  startSpaceGuard(assembly, agent.state, host, volumes.taskVolumes!, collector);
  startOutputExport(assembly, output, agent);
  startFirewallWatch();
  portGuard?.start();
  nested?.begin();
  // When the agent stops by itself, its subsystems stop too. An agent that was marked gone first kills its nested containers.
  const stopSubsystems = async (): Promise<void> => {
    if (agent.left?.reason === "gone") await nested?.endAll().catch(() => {});
    await scope.stop();
  };
  agent.done.then(stopSubsystems, () => {});
  return {
    address,
    httpPort,
    done: scope.done,
    state: agent.state,
    setPreemption: (remainingMs) => agent.setPreemption(remainingMs),
    get left() {
      return agent.left;
    },
    [Symbol.asyncDispose]: () => scope.stop(),
  };
}
