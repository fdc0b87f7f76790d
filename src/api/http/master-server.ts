/** The master's HTTP server and its routes. */
import type { LeaderViews } from "../master/leader-views.ts";
import type { MesosOperator } from "../master/mesos-operator.ts";
import type { SchedulerSessions } from "../master/scheduler-sessions.ts";
import type { HostPort } from "../../core/model/network/host-port.ts";
import { LEADER_PATH } from "../../core/model/sdk-http.ts";
import type { Identities } from "../../core/interfaces/identities.ts";
import type { AgentTlsProvider, ServerSecurity, MasterTlsProvider } from "../../core/interfaces/server-security.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { BrowserSessions } from "../../core/interfaces/browser-sessions.ts";
import type { UiFiles } from "../../core/interfaces/ui-files.ts";
import { OPERATOR_PATH, SESSION_PATH } from "../../core/model/browser/browser-api.ts";
import type { BrowserService } from "../master/browser-service.ts";
import type { OperatorCalls } from "../master/operator-calls.ts";
import { OperatorEndpoint } from "./browser/operator-endpoint.ts";
import { handleSession } from "./browser/session-endpoint.ts";
import { type PageOrigins, redirectToUi, serveUi } from "./browser/ui-endpoint.ts";
import { daemonRoutes, healthRoute } from "./endpoints/daemon-routes.ts";
import { DRILL_PATH } from "../../core/model/browser/drill-stream.ts";
import { type DrillRunner, serveDrill } from "./browser/drill-endpoint.ts";
import { enroll, ENROLL_PATH } from "./endpoints/enroll.ts";
import type { Exchange } from "./exchange.ts";
import { LeaderGate, redirect } from "./leader.ts";
import { watchLeader } from "./endpoints/leader-watch.ts";
import type { LibprocessPeers } from "./libprocess-peers.ts";
import { legacyRoutes } from "./legacy/master-routes.ts";
import { operatorCall } from "./endpoints/operator-api.ts";
import { NotLeading, HttpError, notAllowed } from "./http-error.ts";
import { Relay } from "./relay.ts";
import { schedulerCall } from "./endpoints/scheduler-api.ts";
import { type HttpServer, openHttpServer } from "./server.ts";
import { TaskRelay } from "./task-relay/master-endpoint.ts";
import type { TaskSites } from "../master/task-sites.ts";
import { TASKS_PATH } from "../../core/model/browser/task-relay.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import { probeRoutes } from "./endpoints/probe-routes.ts";

export interface MasterServices {
  readonly schedulers: SchedulerSessions;
  readonly mesosOperator: MesosOperator;
  readonly operators: OperatorCalls;
  readonly browsers: BrowserService;
  readonly views: LeaderViews;
  readonly taskSites: TaskSites;
  readonly identities?: Identities | undefined;
  readonly log: Logger;
}

export interface MasterRoute {
  /** Matched as a path prefix. The longest matching route wins. */
  readonly path: string;
  /** Whether unauthenticated callers may use the route. */
  readonly isPublic?: boolean | undefined;
  /** Whether pages use the route: see `Route`. */
  readonly forBrowsers?: boolean | undefined;
  /** The masters that can serve the route. A standby relays or redirects requests for a "leader" route. */
  readonly by: "leader" | "any";
  /** The allowed methods. Default: all. */
  readonly methods?: readonly string[];
  readonly answer: (exchange: Exchange, services: MasterServices) => void | Promise<void>;
}

const routes: readonly MasterRoute[] = [
  { path: "/api/v1", by: "leader", methods: ["POST"], answer: operatorCall },
  { path: "/api/v1/scheduler", by: "leader", methods: ["POST"], answer: schedulerCall },
  { path: "/redirect", isPublic: true, by: "any", answer: toLeader },
  { path: LEADER_PATH, isPublic: true, by: "any", methods: ["GET"], answer: watchLeader },
  { path: ENROLL_PATH, by: "any", methods: ["POST"], answer: enroll },
  ...legacyRoutes,
  ...daemonRoutes.map(({ path, isPublic, answer: own }): MasterRoute => ({
    path,
    isPublic,
    by: "any",
    answer: (exchange, { mesosOperator }) => own(exchange, mesosOperator.factsFor(exchange.caller)),
  })),
];

export interface MasterHttpOptions {
  /** Port 0 selects a free port. */
  readonly listen: HostPort;
  /** The advertised host name. */
  readonly hostname: string;
  /** Whether a standby relays requests to the leader instead of redirecting them. */
  readonly relay: boolean;
  readonly log: Logger;
  readonly security?: ServerSecurity | undefined;
  /** Undefined if this master has no key file. */
  readonly identities?: Identities | undefined;
  /** Undefined if this master authenticates no callers. */
  readonly sessions?: BrowserSessions | undefined;
  /** Default: the web UI is not built. */
  readonly uiFiles?: UiFiles | undefined;
  /** Without it, the web UI cannot run drills on this master. */
  readonly drillRunner?: DrillRunner | undefined;
  /** Provides the TLS options for connections to other masters. */
  readonly toMaster?: MasterTlsProvider | undefined;
  /** The same for connections to agents. */
  readonly toAgent?: AgentTlsProvider | undefined;
  /** If absent, the server has no probes. */
  readonly readiness?: () => Readiness;
  readonly libprocessPeers?: LibprocessPeers | undefined;
  /** Returns undefined until the master has started. Requests are rejected until then. */
  readonly services: () => Omit<MasterServices, "log"> | undefined;
}

export function openMasterHttp({
  listen,
  hostname,
  relay,
  log,
  security,
  identities,
  sessions,
  uiFiles = async () => new Map(),
  drillRunner,
  toMaster,
  toAgent,
  services,
  readiness,
  libprocessPeers,
}: MasterHttpOptions): Promise<HttpServer> {
  const leaderRelay = new Relay({ toMaster, allowsPlaintext: security?.tls?.isOptional });
  const leaderGate = new LeaderGate(relay ? leaderRelay : undefined);
  const taskRelay = new TaskRelay({ toAgent, allowsPlaintext: security?.tls?.isOptional });
  const taskRoute: MasterRoute = {
    path: TASKS_PATH,
    by: "any",
    forBrowsers: true,
    answer: (exchange, { taskSites }) => taskRelay.handle(exchange, taskSites),
  };
  const drillRoute: MasterRoute = {
    path: DRILL_PATH,
    by: "any",
    forBrowsers: true,
    methods: ["POST"],
    answer: (exchange, { views }) => serveDrill(exchange, views, drillRunner, identities),
  };
  const bound = [...routes, ...browserRoutes(leaderRelay, uiFiles, sessions), taskRoute, drillRoute].map((route) => ({
    path: route.path,
    isPublic: route.isPublic,
    forBrowsers: route.forBrowsers,
    handle: async (exchange: Exchange) => {
      const present = services();
      if (present === undefined) throw new HttpError(503, "This master is still starting");
      await answer(route, exchange, { ...present, identities, log }, leaderGate);
    },
  }));
  const allowsOrigin = (origin: string, scheme: Exchange["scheme"]): boolean => services()?.browsers.isMasterOrigin(origin, scheme) === true;
  return openHttpServer({
    listen,
    hostname,
    daemon: "master",
    routes: [healthRoute, ...probeRoutes(readiness), ...bound],
    log,
    security,
    allowsOrigin,
    libprocessPeers,
  });
}

/** Checks leadership before it validates the request (Mesos 1.6). */
async function answer(route: MasterRoute, exchange: Exchange, services: MasterServices, leaderGate: LeaderGate): Promise<void> {
  try {
    if (route.by === "leader" && !(await leaderGate.isLeading(services.views, exchange.consumer))) throw new NotLeading();
    if (route.methods?.includes(exchange.method) === false) throw notAllowed(route.methods.join(", "));
    // The subscriptions of frameworks and operators count as connected clients (1.10).
    const holder = route.by === "leader" ? services.identities?.follow(exchange.caller, exchange.peer) : undefined;
    if (holder !== undefined) exchange.onEnd(() => holder.close());
    await route.answer(exchange, services);
  } catch (error) {
    if (!(error instanceof NotLeading)) throw error;
    await leaderGate.answer(exchange, services.views);
  }
}

/** The web UI, and the JSON API that it uses. */
function browserRoutes(relay: Relay, files: UiFiles, sessions: BrowserSessions | undefined): MasterRoute[] {
  const operator = new OperatorEndpoint(relay);
  const common = { by: "any", forBrowsers: true } as const;
  const page = { ...common, isPublic: true, methods: ["GET", "HEAD"] };
  // Where callers are authenticated, any framework could otherwise add its address to the policy of every page.
  const originsFor = ({ scheme }: Exchange, browsers: BrowserService): PageOrigins => ({
    masters: browsers.masterOrigins(scheme),
    frameworks: browsers.frameworkOrigins(sessions?.isRequired === true),
  });
  return [
    { ...page, path: "/", answer: redirectToUi },
    { ...page, path: "/ui", answer: (exchange, { browsers }) => serveUi(exchange, files, () => originsFor(exchange, browsers)) },
    { ...common, path: SESSION_PATH, isPublic: true, answer: (exchange, { browsers }) => handleSession(exchange, browsers, sessions) },
    { ...common, path: OPERATOR_PATH, answer: (exchange, services) => operator.handle(exchange, services) },
  ];
}

/** Serves `/redirect`, for clients that look up the leader before their first request. */
function toLeader({ rest }: Exchange, { views }: MasterServices): void {
  throw rest === "" ? redirect(views, "") : new HttpError(404, "Not found: /redirect has no subpaths");
}
