/** What an agent serves over HTTP. */
import { type AgentFacts, AgentOperator } from "../api/agent-operator.ts";
import type { Caller } from "../model/caller.ts";
import type { HostPort } from "../model/host-port.ts";
import type { DoorSecurity } from "../ports/door-security.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { agentCall } from "./endpoints/agent-api.ts";
import type { ExecutorSessions } from "../api/executor-sessions.ts";
import { daemonRoutes, healthRoute } from "./endpoints/daemon-routes.ts";
import type { Exchange } from "./exchange.ts";
import { agentState, containers, statistics } from "./legacy/agent-state.ts";
import { executorCall } from "./endpoints/executor-api.ts";
import { answerJson } from "./legacy/json.ts";
import { Refusal } from "./refusal.ts";
import { type HttpServer, openHttpServer, type Route } from "./server.ts";

/** Its name in paths. */
const DAEMON = "slave(1)";

interface AgentRoute {
  readonly path: string;
  readonly isPublic?: boolean | undefined;
  readonly answer: (exchange: Exchange, facts: AgentFacts) => void | Promise<void>;
}

const routes: readonly AgentRoute[] = [
  { path: "/api/v1", answer: call },
  // None are ever pending: what takes time here is a state of the task.
  { path: "/containerizer/debug", answer: (exchange) => answerJson(exchange, '{"pending":[]}') },
  { path: "/containers", answer: containers },
  { path: "/monitor/statistics", answer: statistics },
  { path: "/state", answer: agentState },
  ...daemonRoutes,
];

export interface AgentHttpOptions {
  /** Port 0 takes a free one. */
  readonly listen: HostPort;
  /** By which others reach it. */
  readonly hostname: string;
  readonly log: Logger;
  readonly security?: DoorSecurity | undefined;
  /** Present once the agent has recovered what earlier processes left; requests before that are refused. */
  readonly facts: (caller: Caller, path: string) => AgentFacts | undefined;
  readonly executors: () => ExecutorSessions | undefined;
}

export function openAgentHttp({ listen, hostname, log, security, facts, executors }: AgentHttpOptions): Promise<HttpServer> {
  const bound = routes.map(({ path, isPublic, answer }) => ({
    path,
    isPublic,
    handle: async (exchange: Exchange) => {
      await answer(exchange, recovered(facts(exchange.caller, path)));
    },
  }));
  return openHttpServer({ listen, hostname, daemon: DAEMON, routes: [healthRoute, executorRoute({ executors, log }), ...bound], log, security });
}

/** For executors alone, which find it whatever port the agent has. */
export function openExecutorSocket(path: string, options: Pick<AgentHttpOptions, "log" | "security" | "executors">): Promise<HttpServer> {
  return openHttpServer({ ...options, listen: { path }, hostname: "", daemon: DAEMON, routes: [executorRoute(options)] });
}

function executorRoute({ executors, log }: Pick<AgentHttpOptions, "log" | "executors">): Route {
  return { path: "/api/v1/executor", isPublic: true, handle: (exchange) => executorCall(exchange, recovered(executors()), log) };
}

function recovered<T>(part: T | undefined): T {
  if (part === undefined) throw new Refusal(503, "Agent has not finished recovery");
  return part;
}

async function call(exchange: Exchange, facts: AgentFacts): Promise<void> {
  if (exchange.method !== "POST") throw new Refusal(405, "This takes POST only", { Allow: "POST" });
  await agentCall(exchange, new AgentOperator(facts));
}
