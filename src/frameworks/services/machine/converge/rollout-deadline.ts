/** Fails a rollout that makes no progress, and rolls it back if its definition asks for that. */
import { MesarchError } from "../../../../sdk/index.ts";
import { briefReason } from "../../../common/waiting/brief-reason.ts";
import { change } from "../changes/commit.ts";
import { countAfter } from "../changes/scaling.ts";
import { holderWait } from "../volumes/guests/guest-views.ts";
import { backoffKey, currentVersion, type Service, type State, updateService } from "../state.ts";
import { noticesOf } from "../views/notices.ts";
import { lookupNotices } from "../views/orphan-views.ts";
import { giveUpStep } from "../rollout/release-steps.ts";
import { clearFailure, failRollout } from "../rollout/rollout-failures.ts";
import { scoreOf } from "../rollout/rollout-progress.ts";
import { hasCanary, isBaselineUnstable, isCanaryAvailable } from "../rules/canary.ts";
import { attemptOf, failureOf, isStopped, liveStep, needsStep, rollsBack, stepView } from "../rules/rollout-view.ts";
import { pastTime } from "../past-times.ts";

const DEFAULT_DEADLINE_SECONDS = 600;
export const CRASH_LOOP_FAILURES = 5;

/** Only a new best counts as progress, so instances that become ready and fail again do not postpone the deadline. */
export function watchProgress(state: State, service: Service): void {
  const { app, runVersion } = currentVersion(service);
  const { indexes, proven } = service.record;
  if (awaitsVerdict(state, service)) {
    service.progress = undefined;
    return clearFailure(state, service, "deadline");
  }
  const score = scoreOf(service, indexes, service.progress?.awaited);
  const progress = (service.progress ??= { best: service.record.deployment!.failedAtProgress ?? score, at: state.now });
  if (score > progress.best) {
    // Once the new version has worked, no further old instance starts, so all indexes count again.
    if (proven[0] === runVersion) progress.awaited = undefined;
    progress.best = scoreOf(service, indexes, progress.awaited);
    progress.at = state.now;
    clearFailure(state, service, "deadline");
  }
  if (failureOf(service) !== undefined) return;
  // The default deadline would delay an obvious rollback by ten minutes.
  if (rollsBack(service) && !hasCanary(service) && app.progressDeadlineSeconds === undefined && isCrashLooping(service)) {
    const message = `an instance failed ${CRASH_LOOP_FAILURES} times in a row: ${causeOf(state, service)}`;
    return failRollout(state, service, { code: "crash_loop", message, isStopped: true });
  }
  const seconds = app.progressDeadlineSeconds ?? DEFAULT_DEADLINE_SECONDS;
  // Nothing can progress without a leader, so the deadline begins again with each subscription. A held port is not the version's fault either.
  const since = Math.max(progress.at, state.subscribedAt ?? state.now, service.portHeldAt ?? 0);
  progress.deadlineAt = since + seconds * 1_000 + plannedWaitMs(state, service);
  if (progress.deadlineAt > state.now) state.deadlines.setEarlier(`service:${app.id}`, progress.deadlineAt);
  else expire(state, service, seconds);
}

/** A canary that has started waits for its promotion. Nor is it to blame while the earlier version fails too. */
function awaitsVerdict(state: State, service: Service): boolean {
  return hasCanary(service) && !needsStep(service) && (isCanaryAvailable(service) || isBaselineUnstable(state, service));
}

function isCrashLooping(service: Service): boolean {
  const { runVersion } = currentVersion(service);
  return service.record.indexes.some((index) => (service.backoffs.get(backoffKey(index, runVersion))?.failures ?? 0) >= CRASH_LOOP_FAILURES);
}

/** The waits that are under way, and that the definition or the settings ask for. They extend the deadline. */
function plannedWaitMs({ settings }: State, service: Service): number {
  const { runVersion } = currentVersion(service);
  if (needsStep(service)) {
    const step = liveStep(service);
    return step?.state === "running" ? step.timeoutMs! + settings.drainMs : 0;
  }
  let waitMs = 0;
  for (const { record, isReady, isAvailable, app } of service.instances.values()) {
    if (record.stopReason === "updated" || record.stopReason === "scaled")
      waitMs = Math.max(waitMs, settings.drainMs + (app.taskKillGracePeriodSeconds ?? 0) * 1_000);
    else if (record.runVersion === runVersion && isReady && !isAvailable) waitMs = Math.max(waitMs, service.record.deployment!.minReadyMs ?? 0);
  }
  return waitMs;
}

/** Marathon's rollouts never give up, so one stops only if its definition has the newer fields, and an earlier version can serve. */
function expire(state: State, service: Service, seconds: number): void {
  const { progressDeadlineSeconds, autoRollback } = currentVersion(service).app;
  const step = needsStep(service) ? liveStep(service) : undefined;
  if (step !== undefined) {
    const message = step.state === "starting" ? `it has not started within ${seconds} s` : `${step.host} has not reported its end`;
    giveUpStep(state, service, message);
    if (step.attemptId === attemptOf(service)) return;
  }
  const stops =
    ((progressDeadlineSeconds ?? autoRollback) !== undefined || hasCanary(service)) && service.record.deployment!.rollbackTo !== undefined;
  const message = `no progress for ${seconds} s: ${causeOf(state, service)}`;
  failRollout(state, service, { code: "deadline", message, isStopped: stops || needsStep(service) });
}

/** The cause is stored, because stopping the rollout removes the instances that show it. */
function causeOf(state: State, service: Service): string {
  const { runVersion } = currentVersion(service);
  const { lastFailure, record } = service;
  const { attemptId, version } = record.deployment!;
  const isCurrent =
    lastFailure !== undefined &&
    (attemptId !== undefined || lastFailure.at >= pastTime(state, Date.parse(version))) &&
    lastFailure.version >= runVersion;
  const wait = holderWait(state, currentVersion(service).app, record.owner.principal);
  if (wait !== undefined) return wait;
  if (needsStep(service)) {
    const cause = isCurrent && lastFailure.isStep === true ? lastFailure.message : stepView(state, service)?.message;
    return `the release step cannot start: ${cause || "an earlier one has not ended"}`;
  }
  if (isCurrent && lastFailure.isStep !== true) return lastFailure.message || lastFailure.state;
  const late = service.instances.values().find((each) => each.record.runVersion === runVersion && !each.isAvailable);
  if (late === undefined) return lookupNotices(state, service)[0]?.message ?? "an old instance has not stopped";
  const { index, taskId } = late.record;
  const notice = noticesOf(service).find(({ indexes }) => indexes.includes(index));
  const cause = briefReason(state.tracker, taskId)?.message ?? notice?.message ?? late.healthMessage;
  return cause ?? `instance ${index} ${late.phase === "running" ? "does not pass its checks" : `is ${late.phase}`}`;
}

/** Returns whether a rollback has begun. It restores the number of instances too, unless the service was scaled in the meantime. */
export function rollBackIfAsked(state: State, service: Service): boolean {
  const { app } = currentVersion(service);
  if (!isStopped(service) || !rollsBack(service)) return false;
  const part = service.record.deployment!;
  const target = service.versions.get(part.rollbackTo ?? "");
  if (target === undefined) return false;
  const instances = part.wasScaled === true ? countAfter(app, target.app) : target.app.instances;
  const undo = { isRollback: true, rolledBack: part.failure };
  const edit = { ...undo, id: app.id, app: { ...target.app, instances }, runVersion: target.runVersion };
  try {
    change(state, { edits: [edit], needsEffect: true }, { force: true, requestId: part.requestId, project: part.tokenProject });
    return true;
  } catch (error) {
    if (!(error instanceof MesarchError)) throw error;
    const failure = { ...part.failure!, message: `${part.failure!.message}. It cannot be rolled back: ${error.message}` };
    updateService(state, service, { deployment: { ...part, failure, rollbackTo: undefined } });
    return false;
  }
}
