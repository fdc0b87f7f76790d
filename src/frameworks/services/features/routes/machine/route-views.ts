/** The URLs of a service, and why they may not work. */
import { hostPort } from "../../../../../core/model/network/host-port.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import type { WaitReason } from "../../../../routing/table.ts";
import { findWait } from "../../../../routing/waiting.ts";
import { ANY_HOST, featuresOf } from "../../../definitions/routes.ts";
import type { AcmeView, GrantView, RouteProblem, RouteView } from "../../../views.ts";
import type { State } from "../../../machine/state.ts";
import { isInEffect } from "./claims.ts";
import { areIngressesKnown, liveIngresses } from "./ingresses.ts";
import { PASSWORDS_REMEDY, usersOf } from "./password-files.ts";
import { nextAttempt, orderDueAt } from "./order-schedule.ts";
import { type Claim, type Ingress, RoutingState } from "./routing-state.ts";
import { secretCertificate } from "./secret-certificates.ts";
import { standbyOf } from "./standbys.ts";
import { reachProblem } from "./reach.ts";

type CertificateStatus = Pick<RouteView, "certificateExpiresAt" | "nextOrderAt" | "problem">;

const EXPIRY_WARNING_MS = 14 * 86_400_000;
const CONFLICT: RouteProblem = { code: "conflict", message: "an older service has the same route. Remove it from one of them" };

const WAIT_REASONS: Readonly<Record<WaitReason, string>> = {
  old_workers: "Earlier reloads have left too many old workers with open connections. It continues when one ends, or an admin raises max-old-workers",
  reload_rate: "Your changes have caused many reloads in a short time. It continues by itself",
};

export function routeViews(state: State, serviceId: string): RouteView[] | undefined {
  const claims = state.of(RoutingState).claimsByService.get(serviceId);
  if (claims === undefined) return undefined;
  const ingresses = liveIngresses(state).sort((a, b) => (a.host < b.host ? -1 : 1));
  return claims.map((claim) => {
    const view = claim.route.host === undefined ? tcpView(state, claim, ingresses) : httpView(state, claim, ingresses);
    if (!isInEffect(state, claim)) return { serviceId, url: view.url, problem: CONFLICT };
    const features = featuresOf(claim.route);
    const problem = reachProblem(state, serviceId, claim.route, ingresses) ?? waitingProblem(claim, ingresses);
    return { serviceId, ...view, ...(problem && { problem }), ...(features.length > 0 && { features }), ...passwordStatus(state, claim) };
  });
}

export function viewsWithIngresses(state: State, serviceId: string): RouteView[] | undefined {
  const claims = state.of(RoutingState).claimsByService.get(serviceId) ?? [];
  const ingresses = liveIngresses(state).sort((a, b) => (a.host < b.host ? -1 : 1));
  return routeViews(state, serviceId)?.map((view, index) => {
    const claim = claims[index]!;
    const isForwarded = claim.route.host !== undefined && claim.route.redirect === undefined && isInEffect(state, claim);
    const port = view.url.startsWith("https:") ? "httpsPort" : "httpPort";
    const serving = ingresses.filter((ingress) => isForwarded && ingress[port] !== undefined);
    return { ...view, viaIngresses: serving.map((ingress) => ({ host: ingress.host, url: httpView(state, claim, [ingress]).url })) };
  });
}

function passwordStatus(state: State, { principal, route: { basicAuth } }: Claim): Pick<RouteView, "problem"> {
  const users = basicAuth && usersOf(state, principal, basicAuth.secret);
  if (users === undefined || (users.ok && users.ignored === undefined)) return {};
  const effect = users.ok
    ? `a user of the secret ${basicAuth!.secret} cannot log in: ${users.ignored}`
    : `the route is closed, because the secret ${basicAuth!.secret} cannot be used: ${users.error}`;
  const message = `${effect}. ${PASSWORDS_REMEDY.slice(0, -1)}`;
  return { problem: { code: "passwords_unusable", message } };
}

/** For metrics: the hosts with `tls: auto`, by the state of their certificates. */
export function acmeCounts(state: State): Record<"valid" | "pending" | "failing", number> {
  const counts = { valid: 0, pending: 0, failing: 0 };
  for (const host of state.of(RoutingState).acmeHosts) {
    const code = acmeStatus(state, host).problem?.code;
    if (code === undefined) counts.valid += 1;
    else counts[code === "certificate_pending" ? "pending" : "failing"] += 1;
  }
  return counts;
}

function waitingProblem({ principal, route }: Claim, ingresses: readonly Ingress[]): RouteProblem | undefined {
  for (const { host, waiting = [], failedPorts = [] } of ingresses) {
    const wait = findWait(waiting, principal, route.host ?? route.publicPort!);
    if (wait === undefined) continue;
    const subject =
      wait.isCertain || failedPorts.includes(route.publicPort!) ? "a change of this route waits" : "changes of many of your routes wait";
    return { code: "reload_waiting", message: `${subject} for a reload of the ingress on ${host}. ${WAIT_REASONS[wait.reason]}` };
  }
  return undefined;
}

function tcpView(state: State, { route: { publicPort = 0 } }: Claim, ingresses: readonly Ingress[]): Omit<RouteView, "serviceId"> {
  const url = `tcp://${hostPort(ingresses[0]?.host ?? "*", publicPort)}`;
  if (ingresses.length === 0) return { url, problem: noIngress(state, "TCP") };
  const failed = ingresses.find(({ failedPorts }) => failedPorts?.includes(publicPort) === true);
  if (failed === undefined) return { url };
  return {
    url,
    problem: {
      code: "port_unavailable",
      message: `the ingress on ${failed.host} cannot listen on this port. Choose another one, or see its log and its reserved-ports`,
    },
  };
}

function httpView(state: State, { route }: Claim, ingresses: readonly Ingress[]): Omit<RouteView, "serviceId"> {
  const { host = "", path = "" } = route;
  const { tls, principal } = state.of(RoutingState).names.get(host)!;
  const isPassthrough = route.tls === "passthrough";
  const [scheme, standardPort] = tls === undefined && !isPassthrough ? (["http", 80] as const) : (["https", 443] as const);
  const ports = ingresses.flatMap((ingress) => ingress[`${scheme}Port`] ?? []);
  const name = host === ANY_HOST ? (ingresses[0]?.host ?? host) : host;
  const url = `${scheme}://${name.includes(":") ? `[${name}]` : name}${ports.length === 0 || ports.includes(standardPort) ? "" : `:${ports[0]}`}${path}`;
  const status = tls === "auto" ? acmeStatus(state, host) : tls && secretStatus(state, principal, tls.secret, host);
  const problems = [
    ports.length === 0 ? noIngress(state, scheme.toUpperCase()) : undefined,
    status?.problem,
    tls === "auto" && ingresses.every(({ httpPort }) => httpPort === undefined) ? noIngress(state, "HTTP, which ACME needs") : undefined,
    route.tls === undefined || isPassthrough || sameContent(route.tls, tls)
      ? undefined
      : { ...CONFLICT, message: "an earlier route of this host sets another tls" },
  ].filter((problem) => problem !== undefined);
  return { url, ...status, problem: problems.find(({ code }) => code !== "certificate_pending") ?? problems[0] };
}

function noIngress(state: State, protocol: string): RouteProblem | undefined {
  if (!areIngressesKnown(state)) return undefined;
  return {
    code: "no_ingress",
    message: `no ingress serves ${protocol}. On a host that should serve it, install HAProxy and run mesarch host add-ingress, or see the ingress's log`,
  };
}

function secretStatus(state: State, principal: string, secret: string, host: string): CertificateStatus {
  const parsed = secretCertificate(state, principal, secret, host);
  if (!parsed.ok) return { problem: { code: "certificate_failed", message: `the secret ${secret} cannot be used: ${parsed.error}` } };
  const certificateExpiresAt = parsed.value.leaf.validToDate.getTime();
  const validFrom = parsed.value.leaf.validFromDate.getTime();
  const standby = standbyOf(state, host);
  if (standby !== undefined || validFrom > state.now) {
    const fault = validFrom > state.now ? `is not valid before ${timeText(validFrom)}` : `expired at ${timeText(certificateExpiresAt)}`;
    const effect = standby === undefined ? "Clients reject it until then" : "The previous certificate stays in use meanwhile";
    const message = `the certificate in the secret ${secret} ${fault}. ${effect}. To replace it, run mesarch secret set ${secret}`;
    return { certificateExpiresAt: standby?.expiresAt ?? certificateExpiresAt, problem: { code: "certificate_not_valid", message, secret } };
  }
  if (certificateExpiresAt > state.now + EXPIRY_WARNING_MS) return { certificateExpiresAt };
  const message = `${expiryText(state, certificateExpiresAt)}. Replace it with mesarch secret set ${secret}`;
  return { certificateExpiresAt, problem: { code: "certificate_expiring", message } };
}

function acmeStatus(state: State, host: string): CertificateStatus {
  const { acme, certificates } = state.of(RoutingState);
  const { issued, attempt, isRequested } = certificates.get(host) ?? {};
  const certificateExpiresAt = standbyOf(state, host)?.expiresAt ?? issued?.expiresAt;
  const dueAt = orderDueAt(state, host);
  const next = dueAt <= state.now || attempt !== undefined ? nextAttempt(state, host) : undefined;
  const nextOrderAt = acme && (next?.at ?? dueAt);
  const withProblem = (code: RouteProblem["code"], reason: string): CertificateStatus => {
    const current = certificateExpiresAt === undefined ? "there is no certificate yet" : expiryText(state, certificateExpiresAt);
    return { certificateExpiresAt, nextOrderAt, problem: { code, message: `${current}; ${reason}` } };
  };
  if (nextOrderAt === undefined) return withProblem("acme_disabled", "an admin must choose an authority: mesarch route acme enable letsencrypt");
  const when = `${timeText(nextOrderAt)}${next?.obstacle === undefined ? "" : `, because ${next.obstacle}`}`;
  if (attempt?.error !== undefined && attempt.settingsId === acme?.id) {
    return withProblem("certificate_failed", `the order failed, and is repeated at ${when}: ${attempt.error}`);
  }
  const isOverdue = issued !== undefined && state.now > (issued.renewAt + issued.expiresAt) / 2;
  if (next?.obstacle !== undefined) return withProblem(isOverdue ? "certificate_expiring" : "certificate_pending", `the order waits until ${when}`);
  if (isOverdue) return withProblem("certificate_expiring", "its renewal is overdue");
  if (issued === undefined || isRequested === true) return withProblem("certificate_pending", "it is being ordered");
  return { certificateExpiresAt, nextOrderAt };
}

function expiryText({ now }: State, expiresAt: number): string {
  return `the certificate ${expiresAt > now ? "expires" : "expired"} at ${timeText(expiresAt)}`;
}

function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

export function grantViews(state: State): GrantView[] {
  const grants = Array.from(state.of(RoutingState).grants.values(), ({ target, principal }) => ({ target, principal }));
  return grants.sort((a, b) => (a.target < b.target ? -1 : 1));
}

export function acmeView(state: State): AcmeView {
  const { directory, email } = state.of(RoutingState).acme ?? {};
  return { isEnabled: directory !== undefined, directory, email };
}
