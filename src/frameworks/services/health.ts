/** Decides the health of a service from its view. The first rule that applies gives the state and the reason. */
import type { Health } from "../../core/model/workload-health.ts";
import { isStateful, isStep } from "./definitions/app.ts";
import type { FailingRequests, Failure, Notice, ServiceView, Waiting } from "./views.ts";

type Facts = Omit<ServiceView, "health">;

export function withHealth<View extends Facts>(view: View): View & { readonly health: Health } {
  const health =
    removing(view) ??
    failedRollout(view) ??
    failedStepLaunch(view) ??
    duringStep(view) ??
    withoutInstances(view) ??
    awaitingOwner(view) ??
    crashLoop(view) ??
    withoutPrimary(view) ??
    (view.status === "deploying" ? duringRollout(view) : outsideRollout(view));
  return { ...view, health };
}

function removing({ status }: Facts): Health | undefined {
  return status === "removing" ? { state: "removing", reason: "its instances are being stopped" } : undefined;
}

function failedRollout({ rollout, waiting }: Facts): Health | undefined {
  if (rollout?.failure === undefined || rollout.state === "rolled_back") return undefined;
  const { message, code } = rollout.failure;
  if (rollout.state === "rolling_back") return { state: "failing", reason: `${message}; it is being rolled back` };
  const wait = code === "deadline" ? waiting.find((each) => each.code === "offers" && !message.includes(each.message)) : undefined;
  return { state: "failing", reason: wait === undefined ? message : `${message}; ${wait.message}` };
}

/** There is no step during the pause between two launches. */
function failedStepLaunch({ rollout, releaseStep, lastFailure, runVersion }: Facts): Health | undefined {
  if (lastFailure?.isStep !== true || lastFailure.version !== runVersion || (rollout?.state !== "step" && rollout?.state !== "blocked"))
    return undefined;
  if (releaseStep !== undefined && releaseStep.state !== "waiting" && releaseStep.state !== "starting") return undefined;
  return { state: "waiting", reason: `the release step did not start on ${lastFailure.host}: ${causeOf(lastFailure)}` };
}

function duringStep({ rollout, releaseStep, waiting }: Facts): Health | undefined {
  if (rollout?.state !== "step") return undefined;
  if (releaseStep?.state !== "waiting") return { state: "deploying", reason: "the release step is running" };
  return { state: "waiting", reason: `the release step has not started: ${waiting[0]?.message ?? releaseStep.message}` };
}

function withoutInstances(view: Facts): Health | undefined {
  const { app, desired, rollout, releaseStep } = view;
  if (desired > 0 || rollout?.state === "blocked") return undefined;
  if (view.ended !== undefined) return view.status === "deploying" ? undefined : outsideRollout(view);
  if (isStep(app)) {
    const hasFailed = releaseStep?.state === "failed" || releaseStep?.state === "unknown";
    return hasFailed ? { state: "failing", reason: releaseStep.message } : { state: "healthy", reason: "the step has completed" };
  }
  if (app.everyHost === true && app.instances > 0)
    return { state: "waiting", reason: noticeOf(view, "every_host") ?? "no agent meets its constraints" };
  return { state: "suspended", reason: "it is scaled to 0 instances" };
}

function awaitingOwner(view: Facts): Health | undefined {
  const reason = noticeOf(view, "volume_importing", "volume_lost", "orphan_lookup");
  return reason === undefined ? undefined : shortage(view, reason);
}

/** Returns the wait of an instance that has lent its volumes to a one-off command. */
export function commandWaitOf({ waiting }: Facts): Waiting | undefined {
  return waiting.find(({ commandTaskId, indexes }) => commandTaskId !== undefined && indexes.length > 0);
}

function crashLoop(view: Facts): Health | undefined {
  const { lastFailure, counts } = view;
  const { crashing } = view.unstable;
  if (crashing.length === 0 || lastFailure === undefined) return undefined;
  // The instance is not restarted meanwhile, so the cause of its crashes may have ended.
  const commandWait = commandWaitOf(view);
  if (commandWait !== undefined) return shortage(view, commandWait.message);
  const subject = crashing.length === 1 ? `instance #${crashing[0]} keeps` : `${crashing.length} instances keep`;
  const serving = counts.ready > counts.updated ? "; the earlier version is serving" : "";
  return { state: "failing", reason: `${subject} failing: ${causeOf(lastFailure)}${serving}` };
}

function withoutPrimary(view: Facts): Health | undefined {
  const reason = noticeOf(view, "no_primary");
  return reason === undefined ? undefined : { state: "down", reason };
}

function duringRollout(view: Facts): Health {
  const { counts, desired, waiting } = view;
  const { slow } = view.unstable;
  const lost = lostHosts(view);
  if (lost !== undefined && counts.ready < desired) return shortage(view, lost);
  // A canary can last for days, so its rollout must not hide an outage.
  const { canary, failingRequests } = view;
  if (canary !== undefined && canary.state !== "starting") {
    if (counts.ready < desired) return shortage(view, causeOfShortage(view));
    if (failingRequests !== undefined) return { state: "degraded", reason: describeFailingRequests(failingRequests) };
    return { state: "deploying", reason: canary.message };
  }
  const held = slow.length > 0 ? (failingCheck(view) ?? restarting(view) ?? `instance #${slow[0]} is still starting`) : undefined;
  const obstacle = waiting[0]?.message ?? noticeOf(view, "loopback_holds_rollout", "every_host") ?? held;
  if (obstacle !== undefined) return { state: "waiting", reason: obstacle };
  return { state: "deploying", reason: restarting(view) ?? `${counts.updated} of ${desired} instances are ready at the current version` };
}

function outsideRollout(view: Facts): Health {
  const { counts, desired, waiting, rollout, routes = [] } = view;
  if (counts.ready < desired) return shortage(view, causeOfShortage(view));
  if (hasEndedBehindRoutes(view)) {
    const effect = desired > 0 ? "so its routes have fewer backends" : `so ${routes[0]!.url} has no backend`;
    return shortage(
      view,
      `${view.ended === 1 ? "an instance has" : `${view.ended} instances have`} ended with status 0 and will not restart, ${effect}`,
    );
  }
  if (view.failingRequests !== undefined) return { state: "degraded", reason: describeFailingRequests(view.failingRequests) };
  if (rollout?.failure !== undefined) return { state: "degraded", reason: `the last change was rolled back: ${rollout.failure.message}` };
  const broken = routes.find(({ problem }) => problem !== undefined && problem.code !== "certificate_pending");
  if (broken !== undefined) return { state: "degraded", reason: `${broken.url}: ${broken.problem!.message}` };
  // Without routes, a local proxy may serve a program that listens on loopback.
  const unreachable = routes.length > 0 ? noticeOf(view, "wrong_port", "loopback") : undefined;
  const warning = unreachable ?? noticeOf(view, "cancelled", "volume_too_small", "constraint_unmet", "image_at_risk");
  if (warning !== undefined) return { state: "degraded", reason: warning };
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

function shortage(view: Facts, reason: string): Health {
  // A database can pass its checks although it stores nothing.
  const survives = !isStateful(view.app) && noticeOf(view, "listed_despite_disk") !== undefined;
  const isDown = view.counts.ready === 0 && !survives && noticeOf(view, "listed_while_failing") === undefined;
  return { state: isDown ? "down" : "degraded", reason };
}

function causeOfShortage(view: Facts): string {
  return view.waiting[0]?.message ?? lostHosts(view) ?? failingCheck(view) ?? restarting(view) ?? "an instance is not ready";
}

function lostHosts(view: Facts): string | undefined {
  return noticeOf(view, "host_silent") ?? (view.counts.unreachable > 0 ? "the agent of an instance is unreachable" : undefined);
}

function failingCheck(view: Facts): string | undefined {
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

/** Returns the message for the first of the codes that has a notice. */
function noticeOf({ notices = [] }: Facts, ...codes: Notice["code"][]): string | undefined {
  return codes.flatMap((code) => notices.find((notice) => notice.code === code) ?? [])[0]?.message;
}
