/** Decides the health of a service from its view. The first rule that applies gives the state and the reason. */
import type { Health } from "../common/health.ts";
import type { Failure, Notice, ServiceView } from "./views.ts";

type Facts = Omit<ServiceView, "health">;

export function withHealth<View extends Facts>(view: View): View & { readonly health: Health } {
  const health = inactive(view) ?? failing(view) ?? (view.status === "deploying" ? duringRollout(view) : outsideRollout(view));
  return { ...view, health };
}

function inactive({ status, desired }: Facts): Health | undefined {
  if (status === "removing") return { state: "removing", reason: "its instances are being stopped" };
  return desired === 0 ? { state: "suspended", reason: "it is scaled to 0 instances" } : undefined;
}

function failing({ unstable: { crashing }, lastFailure, counts }: Facts): Health | undefined {
  if (crashing.length === 0 || lastFailure === undefined) return undefined;
  const subject = crashing.length === 1 ? `instance #${crashing[0]} keeps` : `${crashing.length} instances keep`;
  const serving = counts.ready > counts.updated ? "; the earlier version is serving" : "";
  return { state: "failing", reason: `${subject} failing: ${causeOf(lastFailure)}${serving}` };
}

function duringRollout(view: Facts): Health {
  const { counts, desired, waiting } = view;
  const { slow } = view.unstable;
  const lost = lostHosts(view);
  if (lost !== undefined && counts.ready < desired) return shortage(view, lost);
  const held = slow.length > 0 ? (failingCheck(view) ?? `instance #${slow[0]} is still starting`) : undefined;
  const obstacle = waiting[0]?.message ?? noticeOf(view, "loopback_holds_rollout") ?? held;
  if (obstacle !== undefined) return { state: "waiting", reason: obstacle };
  return { state: "deploying", reason: `${counts.updated} of ${desired} instances are ready at the current version` };
}

function outsideRollout(view: Facts): Health {
  const { counts, desired, waiting, routes = [] } = view;
  if (counts.ready < desired) return shortage(view, waiting[0]?.message ?? lostHosts(view) ?? failingCheck(view) ?? restarting(view));
  const broken = routes.find(({ problem }) => problem !== undefined && problem.code !== "certificate_pending");
  if (broken !== undefined) return { state: "degraded", reason: `${broken.url}: ${broken.problem!.message}` };
  // Without routes, a local proxy may serve a program that listens on loopback.
  const unreachable = routes.length > 0 ? noticeOf(view, "wrong_port", "loopback") : undefined;
  const warning = unreachable ?? noticeOf(view, "cancelled", "volume_too_small");
  if (warning !== undefined) return { state: "degraded", reason: warning };
  if (waiting[0] !== undefined) return { state: "waiting", reason: `an instance cannot be moved: ${waiting[0].message}` };
  return { state: "healthy", reason: "all instances are ready" };
}

function shortage({ counts }: Facts, reason: string): Health {
  return { state: counts.ready === 0 ? "down" : "degraded", reason };
}

function lostHosts(view: Facts): string | undefined {
  return noticeOf(view, "host_silent") ?? (view.counts.unreachable > 0 ? "the agent of an instance is unreachable" : undefined);
}

function failingCheck(view: Facts): string | undefined {
  return noticeOf(view, "wrong_port", "check_failing", "restart_delayed") ?? (view.counts.unhealthy > 0 ? "a health check fails" : undefined);
}

function restarting({ lastFailure, unstable }: Facts): string {
  if (lastFailure === undefined || !unstable.restarting.includes(lastFailure.index)) return "an instance is not ready";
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
