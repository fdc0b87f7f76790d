/** Finds the problems of one service in its view. health.ts and protection.ts decide them, as they do for `mesarch status`. */
import type { ProtectionWarning } from "../../../core/model/volume-protection.ts";
import { protectionOf } from "../protection.ts";
import type { RouteProblem, ServiceView } from "../views.ts";
import { hostName } from "./cluster-problems.ts";
import type { Incidents } from "./incident.ts";
import { type Findings, keyOf, type Problem } from "./problem.ts";

export interface ServiceFacts {
  readonly view: ServiceView;
  /** The states of some instances are not known yet, as after a takeover. */
  readonly isUnconfirmed: boolean;
  /** Returns the hosts of its instances and volumes. */
  readonly ownHosts: () => readonly string[];
  /** Returns the same for those of its dependencies that have no ready instance. */
  readonly dependencyHosts: () => readonly string[];
}

const GRACE_MS = { service: 30_000, starting: 120_000, backup: 60_000, copy: 120_000, certificate: 300_000 };
/** A takeover forgets crash loops, so one has ended only if the last failure is this old. */
const CRASH_LOOP_MS = 120_000;
const PROTECTION_KINDS: Readonly<Partial<Record<ProtectionWarning["code"], "copy" | "backup">>> = {
  copy_old: "copy",
  copy_missing: "copy",
  backup_old: "backup",
  backup_failed: "backup",
};
const CERTIFICATE_CODES: ReadonlySet<RouteProblem["code"]> = new Set(["certificate_failed", "certificate_not_valid", "certificate_expiring"]);
const EXPIRY_WARNING_MS = 14 * 86_400_000;

export const SERVICE_KINDS: readonly Problem["kind"][] = ["service", "rollout", "backup", "copy"];

/** @param now milliseconds since 1970. */
export function findServiceProblems(findings: Findings, facts: ServiceFacts, incidents: Incidents, now: number): void {
  const { id, status } = facts.view;
  if (status === "removing") return;
  findCertificates(findings, facts.view, now);
  if (facts.isUnconfirmed) return void SERVICE_KINDS.forEach((kind) => findings.unknown.add(keyOf(kind, id)));
  findOutage(findings, facts, incidents.get(keyOf("service", id))?.isCrashLoop === true, now);
  findFailedRollout(findings, facts);
  findProtection(findings, facts.view);
}

function findOutage(findings: Findings, { view, ownHosts, dependencyHosts }: ServiceFacts, wasCrashLoop: boolean, now: number): void {
  const { id, health, counts, desired, rollout, unstable, lastFailure } = view;
  const hasNoInstance = desired > 0 && counts.ready === 0;
  // The health of a service with a failed rollout describes only that.
  const hasFailedRollout = rollout?.failure !== undefined && rollout.state !== "rolled_back";
  const isDown = hasFailedRollout ? hasNoInstance : health.state === "down";
  // While the earlier version serves, the crashes of a new one are reported as the failure of its rollout.
  const isFailing = !hasFailedRollout && health.state === "failing" && (view.status !== "deploying" || counts.ready === counts.updated);
  if ((!isDown && !isFailing) || isStoppedOnPurpose(view)) {
    const mayCrashAgain = wasCrashLoop && desired > 0 && (unstable.restarting.length > 0 || now - (lastFailure?.at ?? 0) < CRASH_LOOP_MS);
    if (hasNoInstance || mayCrashAgain) findings.unknown.add(keyOf("service", id));
    return;
  }
  const isStarting = isDown && counts.staged + counts.running > 0 && counts.unhealthy === 0;
  // A lost host does not explain why instances on other hosts fail, unless it had a dependency.
  const failsByItself = isFailing || counts.unhealthy > 0;
  findings.add({
    ...identify("service", view),
    title: `Service ${id} is ${isDown ? "down" : "failing"}`,
    message: hasFailedRollout ? "no instance is ready" : health.reason,
    graceMs: isStarting ? GRACE_MS.starting : GRACE_MS.service,
    hosts: [...(failsByItself ? [] : ownHosts()), ...dependencyHosts()],
    ...(failsByItself && { failsByItself }),
    ...(unstable.crashing.length > 0 && { isCrashLoop: true }),
  });
}

/** Its owner is moving, importing or restoring its volumes. */
function isStoppedOnPurpose({ copies = [], volumeBackups = [], notices = [] }: ServiceView): boolean {
  return (
    copies.some(({ transfer, hostState }) => hostState === "up" && transfer?.kind === "move" && transfer.stage === "stopping") ||
    volumeBackups.some(({ activity, problem }) => activity === "restore" && problem === undefined) ||
    notices.some(({ code }) => code === "volume_importing")
  );
}

function findFailedRollout(findings: Findings, { view, ownHosts }: ServiceFacts): void {
  const { id, rollout } = view;
  if (rollout === undefined) return;
  if (rollout.failure === undefined) return void findings.unknown.add(keyOf("rollout", id));
  const { message, code, runVersion } = rollout.failure;
  findings.add({
    ...identify("rollout", view),
    title: `The rollout of ${id} has failed`,
    message: rollout.state === "failed" ? message : `it is rolled back: ${message}`,
    graceMs: 0,
    hosts: code === "deadline" && rollout.state === "failed" ? ownHosts() : [],
    occurrence: runVersion,
  });
}

function findProtection(findings: Findings, view: ServiceView): void {
  for (const [position, { index, host, warnings }] of protectionOf(view).entries()) {
    const { copies } = view.copies![position]!;
    for (const { code, message } of warnings) {
      const kind = PROTECTION_KINDS[code];
      if (kind === undefined || findings.problems.has(keyOf(kind, view.id))) continue;
      // A first copy may take hours.
      if (code === "copy_missing" && copies[0]?.problem === undefined) findings.unknown.add(keyOf(kind, view.id));
      else {
        const hosts = [host, ...(kind === "copy" ? copies.flatMap((copy) => copy.host ?? []) : [])].map(hostName);
        const title = `The ${kind} of ${view.id} ${code === "backup_failed" ? "has failed" : "is overdue"}`;
        findings.add({ ...identify(kind, view), title, message: `instance ${index}: ${message}`, graceMs: GRACE_MS[kind], hosts });
      }
    }
  }
}

function findCertificates(findings: Findings, view: ServiceView, now: number): void {
  for (const { url, problem, certificateExpiresAt = Infinity } of view.routes ?? []) {
    if (problem === undefined || !url.startsWith("https://")) continue;
    const subject = url.split("/")[2]!.split(":")[0]!;
    const isNotRenewed = problem.code === "acme_disabled" && certificateExpiresAt < now + EXPIRY_WARNING_MS;
    // A route shows only one problem, which may hide that of its certificate.
    if (!CERTIFICATE_CODES.has(problem.code) && !isNotRenewed) findings.unknown.add(keyOf("certificate", subject));
    else {
      const title = `The certificate of ${subject} needs attention`;
      findings.add({ ...identify("certificate", view), subject, title, message: problem.message, graceMs: GRACE_MS.certificate });
    }
  }
}

function identify(kind: Problem["kind"], { id, owner }: ServiceView): Pick<Problem, "kind" | "source" | "subject" | "owner"> {
  return { kind, source: "services", subject: id, owner: owner.principal };
}
