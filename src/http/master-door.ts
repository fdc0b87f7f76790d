/** What a master serves over HTTP. */
import type { LeaderViews } from "../api/leader-views.ts";
import type { MesosOperator } from "../api/mesos-operator.ts";
import type { SchedulerSessions } from "../api/scheduler-sessions.ts";
import type { HostPort } from "../model/host-port.ts";
import { LEADER_PATH } from "../model/sdk-http.ts";
import type { DoorSecurity, ToMaster } from "../ports/door-security.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { daemonRoutes, healthRoute } from "./endpoints/daemon-routes.ts";
import type { Exchange } from "./exchange.ts";
import { ForLeader, redirect } from "./leader.ts";
import { watchLeader } from "./endpoints/leader-watch.ts";
import { legacyRoutes } from "./legacy/master-routes.ts";
import { operatorCall } from "./endpoints/operator-api.ts";
import { NotLeading, Refusal } from "./refusal.ts";
import { Relay } from "./relay.ts";
import { schedulerCall } from "./endpoints/scheduler-api.ts";
import { type HttpServer, openHttpServer } from "./server.ts";

export interface MasterServices {
  readonly schedulers: SchedulerSessions;
  readonly mesosOperator: MesosOperator;
  readonly views: LeaderViews;
  readonly log: Logger;
}

export interface MasterRoute {
  /** Longer paths that begin with it are its own, too, unless another route has more of them. */
  readonly path: string;
  /** Also for those who do not say who they are. */
  readonly isPublic?: boolean | undefined;
  /** Who can answer: of "leader", other masters say where it is. */
  readonly by: "leader" | "any";
  /** Others are refused. Absent: any. */
  readonly methods?: readonly string[];
  readonly answer: (exchange: Exchange, services: MasterServices) => void | Promise<void>;
}

const routes: readonly MasterRoute[] = [
  { path: "/api/v1", by: "leader", methods: ["POST"], answer: operatorCall },
  { path: "/api/v1/scheduler", by: "leader", methods: ["POST"], answer: schedulerCall },
  { path: "/redirect", isPublic: true, by: "any", answer: toLeader },
  { path: LEADER_PATH, isPublic: true, by: "any", methods: ["GET"], answer: watchLeader },
  ...legacyRoutes,
  ...daemonRoutes.map(({ path, isPublic, answer: own }): MasterRoute => ({
    path,
    isPublic,
    by: "any",
    answer: (exchange, { mesosOperator }) => own(exchange, mesosOperator.factsFor(exchange.caller)),
  })),
];

export interface MasterDoorOptions {
  /** Port 0 takes a free one. */
  readonly listen: HostPort;
  /** By which others reach it. */
  readonly hostname: string;
  /** Instead of saying where the leader is. */
  readonly relay: boolean;
  readonly log: Logger;
  readonly security?: DoorSecurity | undefined;
  /** How it reaches others where they take TLS. */
  readonly toMaster?: ToMaster | undefined;
  /** Present once the master exists; requests before that are refused. */
  readonly services: () => Omit<MasterServices, "log"> | undefined;
}

export function openMasterHttp({ listen, hostname, relay, log, security, toMaster, services }: MasterDoorOptions): Promise<HttpServer> {
  const forLeader = new ForLeader(relay ? new Relay({ toMaster, isPlainEnough: security?.tls?.isOptional }) : undefined);
  const bound = routes.map((route) => ({
    path: route.path,
    isPublic: route.isPublic,
    handle: async (exchange: Exchange) => {
      const present = services();
      if (present === undefined) throw new Refusal(503, "This master is still starting");
      await answer(route, exchange, { ...present, log }, forLeader);
    },
  }));
  return openHttpServer({ listen, hostname, daemon: "master", routes: [healthRoute, ...bound], log, security });
}

/** Whether this master can answer is seen first, before anything of the request (Mesos 1.6). */
async function answer(route: MasterRoute, exchange: Exchange, services: MasterServices, forLeader: ForLeader): Promise<void> {
  try {
    if (route.by === "leader" && !(await forLeader.isHere(services.views, exchange.consumer))) throw new NotLeading();
    if (route.methods?.includes(exchange.method) === false) throw notAllowed(route.methods.join(", "));
    await route.answer(exchange, services);
  } catch (error) {
    if (!(error instanceof NotLeading)) throw error;
    await forLeader.answer(exchange, services.views);
  }
}

function notAllowed(allow: string): Refusal {
  return new Refusal(405, `This takes ${allow} only`, { Allow: allow });
}

/** For clients that ask where to go before they send anything. */
function toLeader({ rest }: Exchange, { views }: MasterServices): void {
  throw rest === "" ? redirect(views, "") : new Refusal(404, "There is nothing below /redirect");
}
