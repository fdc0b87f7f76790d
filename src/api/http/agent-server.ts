/** The agent's HTTP server and its routes. */
import { type AgentFacts, AgentOperator } from "../agent/agent-operator.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { HostPort } from "../../core/model/network/host-port.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { agentCall } from "./endpoints/agent-api.ts";
import type { ExecutorSessions } from "../agent/executor-sessions.ts";
import { daemonRoutes, healthRoute } from "./endpoints/daemon-routes.ts";
import type { Exchange } from "./exchange.ts";
import { agentState, containers, statistics } from "./legacy/agent-state.ts";
import { executorCall } from "./endpoints/executor-api.ts";
import { sendJson } from "./legacy/json.ts";
import { HttpError } from "./http-error.ts";
import { type HttpServer, openHttpServer, type Route } from "./server.ts";
import { AgentTaskEndpoint, type AgentTasks } from "./task-relay/agent-endpoint.ts";
import { TASKS_PATH } from "../../core/model/browser/task-relay.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import { probeRoutes } from "./endpoints/probe-routes.ts";
import { CHANNEL_PATH } from "../../core/model/task-channel.ts";
import { taskChannel } from "./endpoints/task-channel.ts";
import { PROBE_ENDPOINT, type ProbeResult } from "../../core/model/network/cluster-network.ts";

/** The agent's name as an optional path prefix. */
const DAEMON = "slave(1)";

interface AgentRoute {
  readonly path: string;
  readonly isPublic?: boolean | undefined;
  readonly answer: (exchange: Exchange, facts: AgentFacts) => void | Promise<void>;
}

const routes: readonly AgentRoute[] = [
  { path: "/api/v1", answer: call },
  // The list is always empty: slow operations are reported as task states.
  { path: "/containerizer/debug", answer: (exchange) => sendJson(exchange, '{"pending":[]}') },
  { path: "/containers", answer: containers },
  { path: "/monitor/statistics", answer: statistics },
  { path: "/state", answer: agentState },
  { path: CHANNEL_PATH, answer: taskChannel },
  ...daemonRoutes,
];

export interface AgentHttpOptions {
  /** Port 0 selects a free port. */
  readonly listen: HostPort;
  /** The advertised host name. */
  readonly hostname: string;
  readonly log: Logger;
  readonly security?: ServerSecurity | undefined;
  /** If absent, the server has no probes. */
  readonly readiness?: () => Readiness;
  /** Returns undefined until the agent has finished recovery. Requests are rejected until then. */
  readonly facts: (caller: Caller, path: string) => AgentFacts | undefined;
  readonly executors: () => ExecutorSessions | undefined;
  /** If absent, the endpoints that masters relay to are not served. */
  readonly tasks?: AgentTasks | undefined;
  /** The examinations of the cluster network. `authorize` throws if the caller may not request one. */
  readonly networkReports?: {
    readonly authorize: (caller: Caller, path: string) => void;
    readonly byPath: Readonly<Record<string, () => Promise<object>>>;
  };
  /** Authorizes the caller, and tests the paths of containers. */
  readonly testProbe?: (caller: Caller, targets: readonly string[] | undefined) => Promise<ProbeResult>;
}

export function openAgentHttp({
  listen,
  hostname,
  log,
  security,
  facts,
  executors,
  tasks,
  readiness,
  networkReports,
  testProbe,
}: AgentHttpOptions): Promise<HttpServer> {
  const bound = routes.map(({ path, isPublic, answer }) => ({
    path,
    isPublic,
    handle: async (exchange: Exchange) => {
      await answer(exchange, recovered(facts(exchange.caller, path)));
    },
  }));
  const endpoint = tasks && new AgentTaskEndpoint(tasks);
  if (endpoint)
    bound.push({ path: TASKS_PATH, isPublic: false, handle: (exchange) => endpoint.handle(exchange, facts(exchange.caller, TASKS_PATH)) });
  for (const [path, report] of Object.entries(networkReports?.byPath ?? {})) {
    const handle = async (exchange: Exchange): Promise<void> => {
      networkReports!.authorize(exchange.caller, path);
      sendJson(exchange, JSON.stringify(await report()));
    };
    bound.push({ path, isPublic: false, handle });
  }
  if (testProbe) {
    const handle = async (exchange: Exchange): Promise<void> => {
      const targets = exchange.target.query.get("targets")?.split(",");
      sendJson(exchange, JSON.stringify(await testProbe(exchange.caller, targets)));
    };
    bound.push({ path: PROBE_ENDPOINT, isPublic: false, handle });
  }
  return openHttpServer({
    listen,
    hostname,
    daemon: DAEMON,
    routes: [healthRoute, ...probeRoutes(readiness), executorRoute({ executors, log }), ...bound],
    log,
    security,
  });
}

/** Serves only the executor API, on a Unix domain socket whose path does not depend on the agent's port. */
export function openExecutorSocket(path: string, options: Pick<AgentHttpOptions, "log" | "security" | "executors">): Promise<HttpServer> {
  return openHttpServer({ ...options, listen: { path }, hostname: "", daemon: DAEMON, routes: [executorRoute(options)] });
}

function executorRoute({ executors, log }: Pick<AgentHttpOptions, "log" | "executors">): Route {
  return { path: "/api/v1/executor", isPublic: true, handle: (exchange) => executorCall(exchange, recovered(executors()), log) };
}

function recovered<T>(part: T | undefined): T {
  if (part === undefined) throw new HttpError(503, "Agent has not finished recovery");
  return part;
}

async function call(exchange: Exchange, facts: AgentFacts): Promise<void> {
  if (exchange.method !== "POST") throw new HttpError(405, "Only POST is allowed", { Allow: "POST" });
  await agentCall(exchange, new AgentOperator(facts));
}
