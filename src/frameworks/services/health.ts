/** Decides the health of a service from its view. The first rule that applies gives the state and the reason. */
import type { Health } from "../../core/model/workload-health.ts";
import { isStateful, isStep } from "./definitions/app.ts";
import type { FailingRequests, Failure, Notice, RouteView, ServiceView, Waiting } from "./views.ts";

type Facts = Omit<ServiceView, "health">;
type Cause = Waiting | Notice | string;

/** The health, and what its reason describes. problems.ts uses that to list nothing twice. */
export interface Verdict extends Health {
  /** Set if the reason is a condition of its own. A route is the one whose problem it is. */
  readonly basis?: "rollout" | "requests" | "port" | RouteView | undefined;
  /** Set if the reason is the message of this wait or notice. */
  readonly source?: Waiting | Notice | undefined;
}

export function withHealth<View extends Facts>(view: View): View & { readonly health: Health } {
  const { state, reason } = verdictOf(view);
  return { ...view, health: { state, reason } };
}

export function verdictOf(view: Facts): Verdict {
  return (
    removing(view) ??
    failedRollout(view) ??
    failedStepLaunch(view) ??
    duringStep(view) ??
    withoutInstances(view) ??
    awaitingOwner(view) ??
    crashLoop(view) ??
    withoutPrimary(view) ??
    (view.status === "deploying" ? duringRollout(view) : outsideRollout(view))
  );
}

function removing({ status }: Facts): Verdict | undefined {
  return status === "removing" ? { state: "removing", reason: "its instances are being stopped" } : undefined;
}

function failedRollout({ rollout, waiting }: Facts): Verdict | undefined {
  if (rollout?.failure === undefined || rollout.state === "rolled_back") return undefined;
  const { message, code } = rollout.failure;
  if (rollout.state === "rolling_back") return { state: "failing", reason: `${message}; it is being rolled back`, basis: "rollout" };
  // The failure has only the brief reason of a wait, which `causes` explain.
  const wait = code === "deadline" ? waiting.find(({ causes }) => causes !== undefined) : undefined;
  return { state: "failing", reason: wait === undefined ? message : `${message}; ${wait.message}`, basis: "rollout" };
}

/** There is no step during the pause between two launches. */
function failedStepLaunch({ rollout, releaseStep, lastFailure, runVersion }: Facts): Verdict | undefined {
  if (lastFailure?.isStep !== true || lastFailure.version !== runVersion || (rollout?.state !== "step" && rollout?.state !== "blocked"))
    return undefined;
  if (releaseStep !== undefined && releaseStep.state !== "waiting" && releaseStep.state !== "starting") return undefined;
  return { state: "waiting", reason: `the release step did not start on ${lastFailure.host}: ${causeOf(lastFailure)}` };
}

function duringStep({ rollout, releaseStep, waiting }: Facts): Verdict | undefined {
  if (rollout?.state !== "step") return undefined;
  if (releaseStep?.state !== "waiting") return { state: "deploying", reason: "the release step is running" };
  return { state: "waiting", reason: `the release step has not started: ${waiting[0]?.message ?? releaseStep.message}` };
}

function withoutInstances(view: Facts): Verdict | undefined {
  const { app, desired, rollout, releaseStep } = view;
  if (desired > 0 || rollout?.state === "blocked") return undefined;
  if (view.ended !== undefined) return view.status === "deploying" ? undefined : outsideRollout(view);
  if (isStep(app)) {
    const hasFailed = releaseStep?.state === "failed" || releaseStep?.state === "unknown";
    return hasFailed ? { state: "failing", reason: releaseStep.message } : { state: "healthy", reason: "the step has completed" };
  }
  if (app.everyHost === true && app.instances > 0)
    return { state: "waiting", reason: noticeOf(view, "every_host")?.message ?? "no agent meets its constraints" };
  return { state: "suspended", reason: "it is scaled to 0 instances" };
}

function awaitingOwner(view: Facts): Verdict | undefined {
  const notice = noticeOf(view, "volume_importing", "volume_lost", "orphan_lookup");
  return notice && shortage(view, notice);
}

/** Returns the wait of an instance that has lent its volumes to a one-off command. */
export function commandWaitOf({ waiting }: Facts): Waiting | undefined {
  return waiting.find(({ commandTaskId, indexes }) => commandTaskId !== undefined && indexes.length > 0);
}

function crashLoop(view: Facts): Verdict | undefined {
  const { lastFailure, counts } = view;
  const { crashing } = view.unstable;
  if (crashing.length === 0 || lastFailure === undefined) return undefined;
  // The instance is not restarted meanwhile, so the cause of its crashes may have ended.
  const commandWait = commandWaitOf(view);
  if (commandWait !== undefined) return shortage(view, commandWait);
  const subject = crashing.length === 1 ? `instance #${crashing[0]} keeps` : `${crashing.length} instances keep`;
  const serving = counts.ready > counts.updated ? "; the earlier version is serving" : "";
  return { state: "failing", reason: `${subject} failing: ${causeOf(lastFailure)}${serving}` };
}

function withoutPrimary(view: Facts): Verdict | undefined {
  const notice = noticeOf(view, "no_primary");
  return notice && verdict("down", notice);
}

function duringRollout(view: Facts): Verdict {
  const { counts, desired, waiting } = view;
  const { slow } = view.unstable;
  const lost = lostHosts(view);
  if (lost !== undefined && counts.ready < desired) return shortage(view, lost);
  // A canary can last for days, so its rollout must not hide an outage.
  const { canary, failingRequests } = view;
  if (canary !== undefined && canary.state !== "starting") {
    if (counts.ready < desired) return shortage(view, causeOfShortage(view));
    if (failingRequests !== undefined) return { state: "degraded", reason: describeFailingRequests(failingRequests), basis: "requests" };
    return { state: "deploying", reason: canary.message };
  }
  const held = slow.length > 0 ? (failingCheck(view) ?? restarting(view) ?? `instance #${slow[0]} is still starting`) : undefined;
  const obstacle = waiting[0] ?? noticeOf(view, "loopback_holds_rollout", "every_host") ?? held;
  if (obstacle !== undefined) return verdict("waiting", obstacle);
  return { state: "deploying", reason: restarting(view) ?? `${counts.updated} of ${desired} instances are ready at the current version` };
}

function outsideRollout(view: Facts): Verdict {
  const { counts, desired, waiting, rollout, routes = [] } = view;
  if (counts.ready < desired) return shortage(view, causeOfShortage(view));
  if (hasEndedBehindRoutes(view)) {
    const effect = desired > 0 ? "so its routes have fewer backends" : `so ${routes[0]!.url} has no backend`;
    return shortage(
      view,
      `${view.ended === 1 ? "an instance has" : `${view.ended} instances have`} ended with status 0 and will not restart, ${effect}`,
    );
  }
  if (view.failingRequests !== undefined) return { state: "degraded", reason: describeFailingRequests(view.failingRequests), basis: "requests" };
  if (rollout?.failure !== undefined)
    return { state: "degraded", reason: `the last change was rolled back: ${rollout.failure.message}`, basis: "rollout" };
  const broken = routes.find(({ problem }) => problem !== undefined && problem.code !== "certificate_pending");
  if (broken !== undefined) return { state: "degraded", reason: `${broken.url}: ${broken.problem!.message}`, basis: broken };
  // Without routes, a local proxy may serve a program that listens on loopback.
  const unreachable = routes.length > 0 ? noticeOf(view, "wrong_port", "loopback") : undefined;
  if (unreachable !== undefined) return verdict("degraded", unreachable);
  const warning = noticeOf(view, "cancelled", "volume_too_small", "constraint_unmet", "image_at_risk");
  if (warning !== undefined) return verdict("degraded", warning);
  if (waiting[0] !== undefined) return { state: "waiting", reason: `an instance cannot be moved: ${waiting[0].message}` };
  if (view.ended === undefined) return { state: "healthy", reason: "all instances are ready" };
  return { state: "healthy", reason: `all instances ${desired > 0 ? "are ready or " : ""}have ended with status 0` };
}

export function describeFailingRequests({ percent, isHanging, since, runVersion }: FailingRequests): string {
  const how = isHanging ? "get no response, and their clients give up" : "fail with a 5xx status";
  return `${percent}% of its requests ${how}; that began at ${new Date(since).toISOString()}, with version ${runVersion}`;
}

/** The ingress answers a redirect by itself. */
export function needsBackends({ app, routes = [] }: Facts): boolean {
  return routes.length > 0 && (app.routes ?? app.labelRoutes ?? []).some(({ redirect }) => redirect === undefined);
}

/** Most servers exit with 0 on SIGTERM, which is no sign that their work is done. */
export function hasEndedBehindRoutes(view: Facts): boolean {
  return view.ended !== undefined && needsBackends(view);
}

function verdict(state: Health["state"], cause: Cause): Verdict {
  if (typeof cause === "string") return { state, reason: cause };
  const isPort = cause.code === "wrong_port" || cause.code === "loopback";
  return { state, reason: cause.message, source: cause, basis: isPort ? "port" : undefined };
}

function shortage(view: Facts, cause: Cause): Verdict {
  // A database can pass its checks although it stores nothing.
  const survives = !isStateful(view.app) && noticeOf(view, "listed_despite_disk") !== undefined;
  const isDown = view.counts.ready === 0 && !survives && noticeOf(view, "listed_while_failing") === undefined;
  return verdict(isDown ? "down" : "degraded", cause);
}

function causeOfShortage(view: Facts): Cause {
  return view.waiting[0] ?? lostHosts(view) ?? failingCheck(view) ?? restarting(view) ?? "an instance is not ready";
}

function lostHosts(view: Facts): Cause | undefined {
  return noticeOf(view, "host_silent") ?? (view.counts.unreachable > 0 ? "the agent of an instance is unreachable" : undefined);
}

function failingCheck(view: Facts): Cause | undefined {
  return noticeOf(view, "wrong_port", "check_failing", "restart_delayed") ?? (view.counts.unhealthy > 0 ? "a health check fails" : undefined);
}

function restarting({ lastFailure, unstable }: Facts): string | undefined {
  if (lastFailure === undefined || !unstable.restarting.includes(lastFailure.index)) return undefined;
  return `instance #${lastFailure.index} is restarting: ${causeOf(lastFailure)}`;
}

export function causeOf({ state, message }: Failure): string {
  if (state === "TASK_FINISHED") return "the command exited with status 0, but a service must keep running";
  return message || state;
}

/** The order of the codes decides. */
function noticeOf({ notices = [] }: Facts, ...codes: Notice["code"][]): Notice | undefined {
  return codes.flatMap((code) => notices.find((notice) => notice.code === code) ?? [])[0];
}
