/** Finds the problems of one service in its view. health.ts and protection.ts decide its health and the warnings about its volumes. */
import { byImportance, command, type Condition, type Problem, problemOf } from "../../core/model/problems/problem.ts";
import { healthCondition, type ProblemList, protectionConditions } from "../../core/model/problems/workloads.ts";
import { isUnhealthy } from "../../core/model/workload-health.ts";
import { systemClock } from "../../sdk/index.ts";
import { formatDuration } from "../../util/base/units.ts";
import { pacer } from "../common/machine-runner.ts";
import type { IndexCopiesView } from "./copy-views.ts";
import { commandWaitOf, describeFailingRequests, hasEndedBehindRoutes, needsBackends, type Verdict, verdictOf } from "./health.ts";
import { protectionOf } from "./protection.ts";
import type { RouteProblem, ServiceView } from "./views.ts";
import { fillingVolume } from "./volume-views.ts";

type Details = Omit<Condition, "subject"> & Partial<Condition>;
type NextStep = Pick<Condition, "remedy" | "commands">;
/** The origin of the reason for an unhealthy state. */
type Reason = Pick<Verdict, "basis" | "source">;

/** A service may have thousands of instances or routes with the same problem. */
const MAX_OF_A_KIND = 10;
const CERTIFICATE_CODES: ReadonlySet<RouteProblem["code"]> = new Set(["certificate_failed", "certificate_not_valid", "certificate_expiring"]);
const CLOSED_ROUTE_CODES: ReadonlySet<RouteProblem["code"]> = new Set([
  "no_ingress",
  "unreachable",
  "port_unavailable",
  "conflict",
  "passwords_unusable",
]);
const EXPIRY_WARNING_MS = 14 * 86_400_000;
const RECOVERY_LISTED_MS = 3_600_000;

/**
 * An unhealthy service has at least one problem.
 *
 * @param now milliseconds since 1970.
 */
export function serviceProblems(view: ServiceView, now: number): Problem[] {
  if (view.status === "removing") return [];
  const { state } = view.health;
  const reason: Reason = isUnhealthy(state) ? verdictOf(view) : {};
  const found = [
    ...rolloutConditions(view, reason),
    ...canaryConditions(view),
    ...routeConditions(view, reason),
    ...failingRequestsConditions(view, reason),
    ...certificateConditions(view, reason, now),
    ...volumeConditions(view, reason, now),
    ...leftBehindConditions(view, now),
    ...capacityConditions(view),
  ].map(problemOf);
  const specific = [...Map.groupBy(found, ({ kind }) => kind).values()].flatMap((ofKind) => ofKind.slice(0, MAX_OF_A_KIND));
  const isExplained = specific.some((each) => each.state !== undefined);
  const general = isUnhealthy(state) ? healthConditions(view, reason, isExplained) : [];
  return [...general.map(problemOf), ...specific].sort(byImportance);
}

/** @param isExplained a specific condition is the reason for the state. */
function healthConditions(view: ServiceView, { source }: Reason, isExplained: boolean): Condition[] {
  const { id, health, copies = [] } = view;
  // The next step has the advice that the summary lacks. After a rollback, only the choice that loses more writes would be left.
  const reason = (copies.some(({ isRolledBack }) => isRolledBack) ? undefined : source?.summary) ?? health.reason;
  const general = healthCondition("service", { name: id, health: { ...health, reason }, failedTaskId: failedTaskOf(view) });
  const outage = outageOf(view, general);
  if (outage !== undefined) return [outage];
  // A rollout that does not end by itself fails, which is a problem of its own.
  const isExpected = view.status === "deploying" && (view.canary?.state ?? "starting") === "starting";
  return isExplained ? [] : [{ ...general, code: "service_degraded", ...(isExpected && { isExpected }), ...nextStepOf(view) }];
}

/** Returns the most important problems of these services and of `shared`. `views` are read in slices. */
export async function surveyProblems(views: Iterable<ServiceView>, shared: readonly Problem[], limit: number, now: number): Promise<ProblemList> {
  const pace = pacer(systemClock);
  let [problems, count] = [[...shared], shared.length];
  for (const view of views) {
    const own = serviceProblems(view, now);
    count += own.length;
    if (problems.push(...own) > 2 * limit) problems = problems.sort(byImportance).slice(0, limit);
    await pace();
  }
  return { problems: problems.sort(byImportance).slice(0, limit), omitted: Math.max(0, count - limit) };
}

export function failedTaskOf({ health, releaseStep, lastFailure }: ServiceView): string | undefined {
  return health.state === "failing" ? (releaseStep?.state === "failed" ? releaseStep : lastFailure)?.taskId : undefined;
}

export function domainOf(url: string): string {
  return url.split("/")[2]!.split(":")[0]!;
}

/** @param isReason it is the reason for the service's health. */
function conditionOf(view: ServiceView, details: Details, isReason: boolean = false): Condition {
  const { id, health } = view;
  const ofHealth = isReason && { state: health.state, failedTaskId: failedTaskOf(view) };
  return { subject: id, commands: [command("service status", id)], workload: { type: "service", name: id }, ...details, ...ofHealth };
}

function hasFailedRollout({ rollout }: ServiceView): boolean {
  return rollout?.failure !== undefined && rollout.state !== "rolled_back";
}

function outageOf(view: ServiceView, general: Condition): Condition | undefined {
  const { id, health, counts, desired, lastFailure, volumeUsage = [] } = view;
  const outage: Condition = { ...general, ...nextStepOf(view), ...(isStoppedOnPurpose(view) && { isExpected: true }) };
  // The health of a service with a failed rollout describes only that.
  if (hasFailedRollout(view)) {
    const isDown = desired > 0 && counts.ready === 0;
    const cause = commandWaitOf(view)?.message ?? "no instance is ready";
    const down = { code: "service_down", title: `Service ${id} is down`, cause, state: "down", failedTaskId: undefined } as const;
    return isDown ? { ...outage, ...down } : undefined;
  }
  // While the earlier version serves, the crashes of a new one end as the failure of its rollout.
  const isFailing = health.state === "failing" && (view.status !== "deploying" || counts.ready === counts.updated);
  if (!isFailing) return health.state === "down" ? outage : undefined;
  const full = volumeUsage.find((usage) => usage.index === lastFailure?.index && fillingVolume(id, usage) !== undefined);
  return full === undefined ? outage : { ...outage, cause: `${outage.cause}; its volume ${full.containerPath} on ${full.host} is almost full` };
}

/** Its owner is moving, importing or restoring its volumes. */
function isStoppedOnPurpose({ copies = [], volumeBackups = [], notices = [] }: ServiceView): boolean {
  return (
    copies.some(({ transfer, hostState }) => hostState === "up" && transfer?.kind === "move" && transfer.stage === "stopping") ||
    volumeBackups.some(({ activity, problem }) => activity === "restore" && problem === undefined) ||
    notices.some(({ code }) => code === "volume_importing")
  );
}

/** Undefined if only a look at the service can show what to do. */
function nextStepOf(view: ServiceView): NextStep | undefined {
  const { id, copies = [], waiting, lastFailure, health } = view;
  if (copies.some(({ doubt }) => doubt !== undefined)) {
    return {
      remedy: "Its status names the hosts that it waits for, and the data that it can continue with.",
      commands: [command("service status", id)],
    };
  }
  const stranded = copies.find(({ hostState }) => hostState !== "up");
  if (stranded !== undefined) return recoveryStep(view, stranded);
  const rolledBack = copies.find(({ isRolledBack }) => isRolledBack);
  if (rolledBack !== undefined) {
    const recovery = rolledBack.copies[0]?.takenAt === undefined ? command("service status", id) : command("data restore copy", id, rolledBack.index);
    return {
      remedy: "Choose the data with which it continues. The other data is kept.",
      commands: [recovery, command("data accept", id, rolledBack.index)],
    };
  }
  const commandWait = commandWaitOf(view);
  if (commandWait !== undefined) return { remedy: commandWait.remedy!, commands: [command("task kill", commandWait.commandTaskId!)] };
  if (hasEndedBehindRoutes(view)) {
    const remedy = "Start it again. To have that done after every exit, give it the restart policy always.";
    return { remedy, commands: [command("service restart", id)] };
  }
  const homeWait = health.state === "failing" ? undefined : waiting.find(({ isForHome }) => isForHome);
  if (homeWait !== undefined) return { remedy: homeWait.remedy!, commands: [command("data release", id, homeWait.indexes[0]!)] };
  const remedy = health.state === "failing" ? lastFailure?.remedy : waiting[0]?.remedy;
  return remedy === undefined ? undefined : { remedy, commands: [command("service status", id)] };
}

function recoveryStep({ id }: ServiceView, volumes: IndexCopiesView): NextStep {
  const {
    index,
    host,
    hostState,
    copies: [best],
    transfer,
    recoversAutomatically,
    failedRecovery,
  } = volumes;
  const look = [command("service status", id)];
  const isRecovering = transfer?.kind === "recovery" && transfer.stage !== "done" && transfer.stage !== "failed";
  if (isRecovering && (transfer.cause !== "automatic" || transfer.stage === "starting"))
    return { remedy: "A recovery is in progress.", commands: look };
  const choices = `docs/recover/${volumes.isDiskFailed ? "failed-disks" : "losing-a-host"}.md has the other choices.`;
  const repair = volumes.isDiskFailed ? `repair the disk of ${host}` : `bring ${host} back`;
  if (best?.takenAt === undefined) return { remedy: `Instance ${index} has no copy, so ${repair}. ${choices}`, commands: look };
  if (best.isUnreachable === true) {
    const hosts = hostState === "gone" ? best.host : `${host} or ${best.host}`;
    return { remedy: `Instance ${index} has no reachable copy, so bring ${hosts} back. ${choices}`, commands: look };
  }
  const source = `the copy of ${new Date(best.takenAt).toISOString()} on ${best.host}`;
  const flags = hostState === "gone" ? [] : ["--host-is-off"];
  const commands = [command("data restore copy", id, index, ...flags), command("data restore copy --host", host, ...flags)];
  if (failedRecovery !== undefined) {
    const first = hostState === "gone" ? "Remove" : `Bring ${host} back, which loses nothing. Or remove`;
    const remedy = `${first} the obstacle on ${best.host}. To make room, stop or shrink other work there, or add a host for that work.`;
    if (failedRecovery.isRetried) return { remedy: `${remedy} The recovery is tried again every minute.`, commands: look };
    return { remedy: `${remedy} Then repeat the recovery.`, commands };
  }
  if (recoversAutomatically === true) {
    const remedy = `Unless ${host} returns first, instance ${index} is recovered automatically from ${source}, which discards the later writes.`;
    return { remedy: `${remedy} To do that now, switch ${host} off first.`, commands };
  }
  const first = hostState === "gone" ? "Continue" : `Wait for ${host}, which loses nothing. Or switch ${host} off, and continue`;
  return { remedy: `${first} from ${source} without the later writes, for this instance or for all that ${host} held.`, commands };
}

function rolloutConditions(view: ServiceView, { basis }: Reason): Condition[] {
  const { id, rollout, health } = view;
  if (rollout?.failure === undefined) return [];
  const cause = hasFailedRollout(view) ? health.reason : `the last change was rolled back: ${rollout.failure.message}`;
  const title = `The rollout of ${id} has failed`;
  const remedy = view.lastFailure?.remedy ?? view.waiting[0]?.remedy ?? "Correct the definition, and apply it again.";
  return [conditionOf(view, { code: "rollout_failed", title, cause, remedy, occurrence: rollout.failure.runVersion }, basis === "rollout")];
}

function canaryConditions(view: ServiceView): Condition[] {
  const { id, canary, runVersion } = view;
  if (canary?.isOverdue !== true) return [];
  const [title, remedy] = [`The canary of ${id} is undecided`, "Remove the cause, or decide yourself."];
  const commands = [command("service promote", id, runVersion), command("service rollback", id)];
  return [conditionOf(view, { code: "canary_undecided", title, cause: canary.message, remedy, commands, occurrence: `canary ${runVersion}` })];
}

function routeConditions(view: ServiceView, { basis }: Reason): Condition[] {
  const { id, routes = [], health } = view;
  const closed = { code: "route_closed", title: `A route of ${id} does not work`, remedy: "Look at its routes." } as const;
  const conditions = routes.flatMap((route) => {
    const { url, problem } = route;
    if (problem === undefined || !CLOSED_ROUTE_CODES.has(problem.code)) return [];
    return conditionOf(view, { ...closed, cause: `${url}: ${problem.message}`, remedy: problem.remedy ?? closed.remedy }, basis === route);
  });
  if (!needsBackends(view)) return conditions;
  if (basis === "port" && health.state === "degraded") conditions.push(conditionOf(view, { ...closed, cause: health.reason }, true));
  if (health.state !== "suspended") return conditions;
  const cause = `${routes[0]!.url} has no backend, because ${health.reason}`;
  const step = { remedy: "Start an instance, or remove its routes.", commands: [command("service scale", id, 1)] };
  return [...conditions, conditionOf(view, { ...closed, code: "route_suspended", cause, ...step })];
}

function failingRequestsConditions(view: ServiceView, { basis }: Reason): Condition[] {
  const { id, failingRequests } = view;
  if (failingRequests === undefined) return [];
  const [title, cause] = [`Most requests to ${id} fail`, describeFailingRequests(failingRequests)];
  const remedy = "Look at its output, and at the services that it needs. If a new version is the cause, roll it back.";
  const commands = [command("service logs", id), command("service rollback", id)];
  return [conditionOf(view, { code: "requests_failing", title, cause, remedy, commands }, basis === "requests")];
}

function certificateConditions(view: ServiceView, { basis }: Reason, now: number): Condition[] {
  return (view.routes ?? []).flatMap((route) => {
    const { url, problem, certificateExpiresAt = Infinity } = route;
    if (problem === undefined || !url.startsWith("https://")) return [];
    const isNotRenewed = problem.code === "acme_disabled" && certificateExpiresAt < now + EXPIRY_WARNING_MS;
    if (!CERTIFICATE_CODES.has(problem.code) && !isNotRenewed) return [];
    const [subject, remedy] = [domainOf(url), "Clients refuse the site while it has no valid certificate."];
    const title = `The certificate of ${subject} needs attention`;
    return conditionOf(view, { code: "route_certificate", subject, title, cause: problem.message, remedy }, basis === route);
  });
}

function volumeConditions(view: ServiceView, reason: Reason, now: number): Condition[] {
  const { id, copies = [], volumeUsage = [] } = view;
  const filling = volumeUsage.flatMap((usage) => {
    const advice = fillingVolume(id, usage);
    const title = `A volume of ${id} is almost full`;
    return advice === undefined ? [] : conditionOf(view, { code: "volume_filling", title, ...advice, commands: [], index: usage.index });
  });
  // The volumes of an instance share one image.
  const unreserved = new Map(volumeUsage.flatMap(({ index, host, isUnreserved }) => (isUnreserved === true ? [[index, host] as const] : [])));
  const lacking = Array.from(unreserved, ([index, host]) => {
    const cause = `the disk of ${host} has no room to set aside the space of ${id} (instance ${index}), so its writes fail if other files fill that disk`;
    const remedy = "Free up space on that host, or enlarge its disk. The space is then set aside within a minute.";
    return conditionOf(view, {
      code: "volume_unreserved",
      title: `The space of a volume of ${id} is not reserved`,
      cause,
      remedy,
      commands: [],
      index,
    });
  });
  const protection = protectionOf(view).flatMap((volumes, position) => {
    const [best] = copies[position]!.copies;
    // A first copy may take hours.
    const isOnItsWay = (best === undefined || best.state === "missing") && best?.problem === undefined;
    return protectionConditions(volumes).map((each): Condition =>
      each.code === "copy_missing" && isOnItsWay ? { ...each, isExpected: true } : each,
    );
  });
  return [
    ...filling,
    ...lacking,
    ...protection,
    ...foundDataConditions(view),
    ...unrecordedVolumeConditions(view),
    ...copies.flatMap((volumes) => inventoryConditions(view, volumes, reason)),
    ...copies.flatMap((volumes) => [
      ...imageConditions(view, volumes),
      ...failedRecoveryConditions(view, volumes),
      ...recoveryNotice(view, volumes, now),
    ]),
  ];
}

function foundDataConditions(view: ServiceView): Condition[] {
  const [title, remedy] = [`Service ${view.id} runs without its earlier data`, "Choose one of the volumes. Clients may have written to both."];
  const notices = (view.notices ?? []).filter(({ code }) => code === "volume_found");
  return notices.map(({ message, indexes }) => conditionOf(view, { code: "volume_found", title, cause: message, remedy, index: indexes[0]! }));
}

function unrecordedVolumeConditions(view: ServiceView): Condition[] {
  const [title, remedy] = [
    `Service ${view.id} may run on outdated data`,
    "Check which volume has the data that you need. Clients may have written to both.",
  ];
  const notices = (view.notices ?? []).filter(({ code }) => code === "volume_unrecorded");
  return notices.map(({ message }) => conditionOf(view, { code: "volume_unrecorded", title, cause: message, remedy }));
}

/** An instance that has stopped shows the same cause in the health of its service. */
function inventoryConditions(view: ServiceView, { index, doubt }: IndexCopiesView, { source }: Reason): Condition[] {
  if (doubt === undefined || (source?.hasDoubt === true && source.indexes.includes(index))) return [];
  const [title, cause] = [`The data of ${view.id} may not be the newest`, `instance ${index}: ${doubt}`];
  const remedy = "Until that is decided, the instance is not updated, moved, backed up, recovered or started again, and its copy may fall behind.";
  return [conditionOf(view, { code: "volume_undecided", title, cause, remedy, index })];
}

function imageConditions(view: ServiceView, { index, copies: [best] }: IndexCopiesView): Condition[] {
  if (best?.image?.state !== "failed") return [];
  const [title, cause] = [`The copy of ${view.id} lacks its image`, `instance ${index}: ${best.image.message}`];
  const remedy = "A recovery would probably not start. Check that the copy's host can pull the image, and has room for it.";
  return [conditionOf(view, { code: "copy_lacks_image", title, cause, remedy, commands: [command("data copies", view.id)], index })];
}

function failedRecoveryConditions(view: ServiceView, volumes: IndexCopiesView): Condition[] {
  const { index, host, failedRecovery } = volumes;
  if (failedRecovery === undefined) return [];
  const [title, cause] = [`The recovery of ${view.id} has failed`, `instance ${index} was not recovered from ${host}: ${failedRecovery.message}`];
  return [conditionOf(view, { code: "recovery_failed", title, cause, ...recoveryStep(view, volumes), index })];
}

function capacityConditions(view: ServiceView): Condition[] {
  const { id, shortages = [] } = view;
  if (shortages.length === 0) return [];
  const title = `The loss of ${shortages.map(({ host }) => host).join(" or ")} would leave ${id} without room`;
  const cause = shortages.map(({ host, message }) => `if ${host} is lost, ${message}`).join("; ");
  const remedy =
    "Add a host, or lower the resources of this service or of others. If a copy's host is full, move another instance with volumes off it.";
  return [conditionOf(view, { code: "no_spare_room", title, cause, remedy, commands: [command("agent list")] })];
}

function leftBehindConditions(view: ServiceView, now: number): Condition[] {
  return (view.hostPaths ?? []).flatMap(({ index, leftBehind }) => {
    if (leftBehind === undefined || leftBehind.isIntended || now - leftBehind.at >= RECOVERY_LISTED_MS) return [];
    const [title, cause] = [`Service ${view.id} has left files behind on ${leftBehind.host}`, `instance ${index}: ${leftBehind.message}`];
    const remedy = "If it needs those files, see docs/data/host-paths.md. If it does not, set hostPathPolicy: replace.";
    return conditionOf(view, { code: "host_path_left", title, cause, remedy, index, occurrence: String(leftBehind.at) });
  });
}

function recoveryNotice(view: ServiceView, { index, host, transfer }: IndexCopiesView, now: number): Condition[] {
  if (transfer?.kind !== "recovery" || transfer.cause === "seed") return [];
  const { id: occurrence, stage, startedAt, fromHost, cause: reason } = transfer;
  const lost = reason === "automatic" && transfer.lost?.from === transfer.lost?.until ? undefined : transfer.lost;
  if (stage !== "starting" && (stage !== "done" || now - startedAt >= RECOVERY_LISTED_MS)) return [];
  const time = (ms: number): string => new Date(ms).toISOString();
  const how = { automatic: `recovered automatically from the loss of ${fromHost}`, rewind: "returned to an earlier snapshot" };
  const event = `instance ${index} was ${reason === "automatic" || reason === "rewind" ? how[reason] : `recovered from the loss of ${fromHost}`}`;
  const span = lost && formatDuration(Math.max(0, Math.ceil((lost.until - lost.from) / 1_000)) * 1_000);
  const loss = lost === undefined ? " with all of its data" : `. It lost any writes from ${time(lost.from)} to ${time(lost.until)} (${span})`;
  return [
    conditionOf(view, {
      code: "recovered",
      title: `Service ${view.id} was recovered on ${host}${span === undefined ? "" : `, and lost up to ${span} of writes`}`,
      cause: `${event}, and continues on ${host}${loss}`,
      remedy:
        lost === undefined
          ? `Check ${fromHost}.`
          : `Check what clients wrote in that time. Those writes stay on ${fromHost} for as long as its disk works.`,
      commands: [command("data copies", view.id)],
      index,
      occurrence,
    }),
  ];
}
