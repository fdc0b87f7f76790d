/** Opens the agent's servers, and its connections to the masters. */
import { MesarchError } from "../../util/base/errors.ts";
import { withRenewals } from "../renewal-links.ts";
import { withRevocations } from "../../agent/revocation-links.ts";
import type { AgentAccess } from "../../api/agent/agent-access.ts";
import { TerminalSessions } from "../../api/agent/terminal-sessions.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import { OwnProcess } from "../../api/host/own-process.ts";
import { AgentAuthorities } from "../sandboxes/agent-authorities.ts";
import { storePort, readStoredPort } from "../checkpoint/stored-port.ts";
import type { LogTimes } from "../sandboxes/log-times.ts";
import { SandboxLogs } from "../sandboxes/sandbox-logs.ts";
import { prepareSocketPath } from "../checkpoint/socket-path.ts";
import { GrpcMasterDialer } from "../../api/grpc/agent-link.ts";
import { openAgentDoor } from "../../api/grpc/agent-operator-door.ts";
import type { CopyServiceOptions } from "../../api/grpc/copy-service.ts";
import type { ImageServiceOptions } from "../../api/grpc/image-service.ts";
import { openAgentHttp, openExecutorSocket } from "../../api/http/agent-server.ts";
import { openOnPort } from "../../api/http/open-on-port.ts";
import type { HttpServer } from "../../api/http/server.ts";
import { audited } from "../../security/audit-log.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import type { ExecutorTokens } from "../../security/executor-tokens.ts";
import { isTrustedAsAgent } from "../../security/trusted-as-agent.ts";
import { PATHS_ENDPOINT, SERVICES_PATHS_ENDPOINT } from "../../core/model/network/cluster-network.ts";
import { OPEN_PORTS_ENDPOINT } from "../../core/model/network/public-ports.ts";
import { CONNECTIONS_ENDPOINT } from "../../core/model/network/network-connections.ts";
import type { HostPort } from "../../core/model/network/host-port.ts";
import type { PresentedCredentials } from "../../core/interfaces/server-security.ts";
import type { MasterDialer } from "../../core/interfaces/master-links.ts";
import type { Assembly } from "./assembly.ts";
import type { TaskOperations } from "../../core/interfaces/task-operations.ts";
import { networkDiagnostics } from "./network-diagnostics.ts";
import type { ClusterNetwork } from "./open-cluster-network.ts";
import type { LinkTester } from "../../api/link-tester.ts";
import { LINKS_ENDPOINT } from "../../core/model/network/links.ts";
import { agentReporter } from "./change-history.ts";

/** Returns the port of the gRPC server. */
export async function openGrpcServer(assembly: Assembly, access: AgentAccess, tasks: TaskOperations, times: LogTimes): Promise<number> {
  const { options, scope, log, agent } = assembly;
  const logs = sandboxLogs(assembly, times);
  const drills = options.allowDrills ? new OwnProcess(log) : undefined;
  const security = audited(options.security?.server, options.audit, agentReporter(assembly));
  const copies: CopyServiceOptions = { source: () => agent.agent?.copies, authorize: (caller) => access.authorizeCopies(caller) };
  const images: ImageServiceOptions = {
    images: () => agent.images,
    isServices: (principal) => assembly.services.hasPrincipal(principal),
    authorizeResolve: (caller) => access.authorizeResolve(caller),
    authorizeRead: (caller) => access.authorizeImageRead(caller),
  };
  const server = await scope.start(() =>
    openAgentDoor({ host: options.listen, port: options.port, logs, tasks, drills, copies, images, access, security, readiness: agent.readiness }),
  );
  return server.port;
}

function sandboxLogs({ paths, clock, agent }: Assembly, times?: LogTimes): SandboxLogs {
  return new SandboxLogs({ sandbox: (id) => paths.sandbox(agent.runOf(id)), mayStillWrite: agent.mayStillWrite, clock, times });
}

/** Opens the HTTP API and the executors' Unix socket. Returns the port of the API, or undefined if it is switched off. */
export async function openHttpServers(
  assembly: Assembly,
  access: AgentAccess,
  executorTokens: ExecutorTokens | undefined,
  network: ClusterNetwork,
  links: LinkTester,
): Promise<number | undefined> {
  const { options, paths, scope, random, log, agent } = assembly;
  const { security } = options;
  const httpSecurity = security && {
    ...security.server,
    isNeighbour: agent.hasAddress,
    callerOf: (presented: PresentedCredentials) => executorTokens?.grantOf(presented.authorization) ?? security.server.callerOf(presented),
  };
  const reportChange = agentReporter(assembly);
  const diagnostics = networkDiagnostics(assembly, network);
  const openHttp = (listen: HostPort): Promise<HttpServer> =>
    openAgentHttp({
      listen,
      hostname: options.advertiseHost,
      log,
      security: audited(httpSecurity, options.audit, reportChange),
      facts: (caller, path) => access.factsFor(caller, path),
      executors: agent.executors,
      readiness: agent.readiness,
      networkReports: {
        authorize: (caller, path) => access.authorizePathTest(caller, path),
        byPath: {
          [PATHS_ENDPOINT]: network.testPaths,
          [LINKS_ENDPOINT]: () => links.testAll(),
          [SERVICES_PATHS_ENDPOINT]: diagnostics.servicesPaths,
          [CONNECTIONS_ENDPOINT]: diagnostics.connections,
          [OPEN_PORTS_ENDPOINT]: diagnostics.openPorts,
        },
      },
      testProbe: (caller, targets) => {
        access.authorizePathTest(caller);
        if (agent.agent === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
        if (agent.networkProbe === undefined || !network.member.isEnabled) {
          throw new MesarchError("not_found", "this agent has no containers on the cluster network");
        }
        const result = agent.networkProbe.test(targets);
        if (result === undefined) throw new MesarchError("unavailable", "another test of the network is in progress; try again");
        return result;
      },
      tasks: {
        agentId: agent.agentId,
        runOf: agent.runOf,
        sandbox: paths.sandbox,
        logs: sandboxLogs(assembly),
        random,
        terminals: new TerminalSessions(backgroundClock),
        authorizeLogRead: (caller, launchId) => access.authorizeLogRead(caller, launchId),
      },
    });
  const http = options.http && (await openOnPort({ ...options.http, previousPort: await readStoredPort(paths.httpPort) }, openHttp, log));
  if (http !== undefined && options.http?.isPortFixed === false) {
    await storePort(paths.httpPort, http.port).catch((error: unknown) => log.warn("cannot save the HTTP API port for the next start", { error }));
  }
  if (http !== undefined) scope.defer(() => http.close());
  const { executorSocket } = options;
  if (executorSocket !== undefined) {
    await prepareSocketPath(executorSocket);
    const socket = await openExecutorSocket(executorSocket, { log, security: audited(httpSecurity, options.audit), executors: agent.executors });
    scope.defer(() => socket.close());
  }
  return http?.port;
}

/** The caller disposes of a dialer that it has given. */
export function openDialer({ options: { security }, scope, log, agent }: Assembly, given: MasterDialer | undefined): MasterDialer {
  const open = (): MasterDialer => {
    const dialer = new GrpcMasterDialer({
      credentials:
        security?.material && identityCredentials({ log, material: security.material, server: "master", isBuiltIn: security.identity !== undefined }),
    });
    scope.defer(() => dialer[Symbol.dispose]());
    return dialer;
  };
  const direct = given ?? open();
  const dialer = security?.identity === undefined ? direct : withRenewals(direct, security.identity);
  return security?.revocations === undefined ? dialer : withRevocations(dialer, security.revocations, agent.clusterId);
}

/** Gives executors the CA certificates with which they verify the agent's HTTP API. */
export function executorAuthorities({ options, paths, clock, log, agent }: Assembly, httpPort: number | undefined): AgentAuthorities {
  return new AgentAuthorities({
    material: () => options.security?.material?.(),
    isKnownBy: async (ca) => httpPort !== undefined && isTrustedAsAgent({ host: options.ip, port: httpPort }, ca),
    sandboxes: () => agent.runningExecutors().map((runId) => paths.sandbox(runId)),
    clock,
    onProblem: (sandbox, error) => log.warn("cannot write the agent's CA certificates to an executor's sandbox; retrying", { sandbox, error }),
  });
}
