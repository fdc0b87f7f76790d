/** Follows a change of services until it has succeeded, keeps failing, or takes too long. */
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import { isStateful, isStep } from "../../frameworks/services/definitions/app.ts";
import { capacityOf } from "../../frameworks/services/machine/rules/rollout.ts";
import type { Failure, Notice, ServiceChange, ServiceView, Waiting } from "../../frameworks/services/views.ts";
import type { ApiClient } from "../../sdk/delegation/api-client.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { age } from "../output/render.ts";
import { lastOutput, outputLines } from "../task/last-output.ts";
import { restoreError } from "../data/backup-queries.ts";
import { overtakenError, refuseOvertaken } from "./overtaken.ts";
import { awaitsPromotion, countLines, hasReadyCanary, promotionLine, throwIfHeld } from "./canary.ts";
import { hasEnded, rolloutError, stepLine } from "./release.ts";
import { failureLine, noticeLine, progressOf, waitLine } from "./views.ts";

export interface RolloutOptions {
  readonly waitMs: number;
  /** The time for which a canary is observed is added to `waitMs`. Default false. */
  readonly extendsWait?: boolean;
  readonly signal: AbortSignal;
  readonly note: (line: string) => void;
  readonly operator: Pick<OperatorClient, "logs">;
  /** The command asks for a number of instances of whichever version works. Default false. */
  readonly isScaling?: boolean;
  /** Receives each service when its rollout has succeeded. */
  readonly onDone?: (view: ServiceView) => void;
}

const POLL_MS = 200;
const STEP_OUTPUT_LINES = 40;
/** The rollout is reported as failed when this many failures of a service's new version were seen without any progress. */
const MAX_FAILURES = 3;
/** A program may open its published address a little later than its loopback address. */
const LOOPBACK_WAIT_MS = 15_000;
const PENDING_MS = 3_000;
const PORT_WAIT_MS = 3_000;
/** More ids than these do not fit a URL. */
const MAX_NAMED = 20;
const CANARY_COUNTS_MS = 15_000;

/** Resolves when every service has all its instances ready, is removed, or waits for a user to promote a canary. The rollout continues whatever this reports. */
export async function followRollout(api: ApiClient, report: ChangeReport, options: RolloutOptions): Promise<void> {
  const { changes, steps = [] } = report;
  const { waitMs, signal, note } = options;
  const watches = new Map(changes.map(({ id, action }) => [id, new Watch(id, action, steps.includes(id), options)]));
  const startedAt = performance.now();
  let deadline = startedAt + waitMs;
  const extended = new Set<string>();
  let hasWaitingCanary = false;
  let unmet: MesarchError | undefined;
  while (watches.size > 0) {
    const query = watches.size > MAX_NAMED ? "" : `?${new URLSearchParams([...watches.keys()].map((id): [string, string] => ["id", id]))}`;
    // An outage of the framework or of the masters does not end the wait.
    const reply = await api.call({ path: `/mesarch/v1/services${query}`, signal }).catch((error: unknown) => {
      if (signal.aborted || !errorTable[toMesarchError(error).code].retryable) throw error;
      note(toMesarchError(error).message);
    });
    if (reply !== undefined) {
      const views = new Map((reply.body as ServiceView[]).map((view) => [view.id, view]));
      if (hasWaitingCanary && watches.keys().every((id) => views.get(id)?.rollout?.state === "blocked")) {
        for (const id of watches.keys()) note(`${id}: its rollout waits for the promotion`);
        watches.clear();
      }
      for (const [id, watch] of watches) {
        const { canary, app } = views.get(id) ?? {};
        if (canary !== undefined && options.extendsWait === true && !extended.has(id)) {
          extended.add(id);
          deadline += (app!.canary?.seconds ?? 0) * 1_000;
        }
        refuseOvertaken(report, views.get(id), options.isScaling === true);
        await watch.showStep(views.get(id));
        await watch.showProgress(views.get(id));
        if (!watch.isDone(views.get(id))) continue;
        watches.delete(id);
        if (canary !== undefined && app!.canary?.seconds === undefined) note(printable(`${id}: ${promotionLine(views.get(id)!)}`));
        hasWaitingCanary ||= canary !== undefined;
        if (views.has(id)) options.onDone?.(views.get(id)!);
        unmet ??= unmetConstraint(changes, views.get(id));
      }
      throwIfFailed(
        [...watches].flatMap(([id, watch]) => (watch.scalesEarlierVersion(views.get(id)) ? [] : (views.get(id) ?? []))),
        performance.now() > deadline,
      );
    }
    const [late] = watches.keys();
    if (late === undefined && unmet !== undefined) throw unmet;
    if (late === undefined) return;
    if (performance.now() > deadline) {
      const { reason, remedy } = watches.get(late)!;
      const message = `${late} is not ready after ${age(deadline - startedAt)}; its rollout continues${reason === undefined ? "" : `: ${printable(reason)}`}`;
      throw new MesarchError("timed_out", message, { remedy: `${remedy === undefined ? "" : `${printable(remedy)} `}${remedyFor(late)}` });
    }
    await delay(POLL_MS * Math.ceil(watches.size / 100), signal);
  }
}

/** Only the change of the constraints fails. Later changes of the service succeed with a warning. */
function unmetConstraint(changes: ChangeReport["changes"], view: ServiceView | undefined): MesarchError | undefined {
  const notice = view?.notices?.find(({ code }) => code === "constraint_unmet");
  if (view === undefined || notice === undefined) return undefined;
  if (!changes.some(({ id, differences }) => id === view.id && differences.some(({ field }) => field.startsWith("constraints")))) return undefined;
  return new MesarchError("conflict", `${view.id} is updated, but ${printable(notice.message)}`, {
    remedy: `Change the constraint back, or start empty on a matching host with mesarch data wipe ${view.id} ${notice.indexes[0]} --keep.`,
  });
}

/** Waits for automatic rollbacks to end. Dependencies come first in `views`, so the first failure is the cause of the others. */
function throwIfFailed(views: readonly ServiceView[], isLate: boolean): void {
  const failed = views.find(({ rollout }) => rollout?.failure !== undefined);
  if (failed === undefined || (!isLate && views.some(({ rollout }) => rollout?.state === "rolling_back"))) return;
  throw rolloutError(failed, failed.rollout!.failure!);
}

class Watch {
  /** Why it is not ready, if that is known. */
  reason: string | undefined;
  /** The remedy for its first waiting instance. */
  remedy: string | undefined;
  readonly #id: string;
  readonly #action: ServiceChange["action"];
  readonly #note: RolloutOptions["note"];
  readonly #operator: RolloutOptions["operator"];
  readonly #isScaling: boolean;
  #showsStep: boolean;
  #shownStep: string | undefined;
  readonly #failures = new Set<string>();
  #shown: readonly string[] = [];
  #version: string | undefined;
  #updated = 0;
  #heldSince: number | undefined;
  #readySince: number | undefined;
  #pendingSince: number | undefined;
  readonly #shownWaits = new Set<string>();
  #lastFailure: Failure | undefined;
  #hasShownOutput = false;
  #canary: Pick<ServiceView, "canary" | "runVersion"> | undefined;
  #countsShownAt = -Infinity;

  constructor(id: string, action: ServiceChange["action"], runsStep: boolean, { note, operator, isScaling = false }: RolloutOptions) {
    this.#isScaling = isScaling;
    this.#id = id;
    this.#action = action;
    this.#note = note;
    this.#operator = operator;
    this.#showsStep = runsStep;
  }

  /** Prints each state of the release step, and then its output. A step that had ended before this change is left out. */
  async showStep(view: ServiceView | undefined): Promise<void> {
    const step = view?.releaseStep;
    if (view === undefined || step === undefined) return;
    this.#showsStep ||= !hasEnded(step) || view.rollout?.failure?.code === "step_failed";
    const isEarlier = hasEnded(step) && step.runVersion !== (view.rollout?.failure ?? view).runVersion;
    const line = stepLine(step, view);
    if (!this.#showsStep || isEarlier || line === this.#shownStep) return;
    this.#shownStep = line;
    this.#note(printable(`${this.#id}: ${line}`));
    if (hasEnded(step)) for (const each of outputLines(await lastOutput(this.#operator, step.taskId, STEP_OUTPUT_LINES))) this.#note(each);
  }

  /** Prints what is new. */
  async showProgress(view: ServiceView | undefined): Promise<void> {
    if (view !== undefined) this.#showCanary(view);
    const lines = view === undefined ? ["removed"] : linesOf(view);
    for (const line of lines) if (!this.#shown.includes(line)) this.#note(printable(`${this.#id}: ${line}`));
    this.#shown = lines;
    if (view === undefined) return;
    this.remedy = view.waiting[0]?.remedy || undefined;
    const notice = view.notices?.find(({ code }) => !code.startsWith("host_path"));
    this.reason = view.health?.state === "deploying" ? (view.canary ?? notice)?.message : view.health?.reason;
    await this.#showFailure(view);
    this.#showWaits(view);
  }

  /** Prints the counts now and then, and at the promotion. Those of a failure are in its message. */
  #showCanary({ canary, runVersion, rollout }: ServiceView): void {
    const isPromoted = canary === undefined && this.#canary?.runVersion === runVersion && rollout?.state === "rolling";
    const counted = isPromoted ? this.#canary!.canary : canary;
    const lines = counted === undefined ? [] : countLines(counted);
    this.#canary = canary && { canary, runVersion };
    if (isPromoted) return this.#note(`${this.#id}: ${["the canary was promoted", ...lines].join("; ")}`);
    const hasCounts = (counted?.requests?.canary.requests ?? 0) + (counted?.outcomes?.canary.attempts ?? 0) > 0;
    if (!hasCounts || performance.now() - this.#countsShownAt < CANARY_COUNTS_MS) return;
    this.#countsShownAt = performance.now();
    for (const line of lines) this.#note(`${this.#id}: ${line}`);
  }

  /** Prints each wait once. A backoff only repeats the failure, and most waits without a known cause end within moments. */
  #showWaits({ waiting }: ServiceView): void {
    const isUnexplained = ({ code, causes }: Waiting): boolean => (code === "offers" || code === "holder") && causes === undefined;
    this.#pendingSince = waiting.some(isUnexplained) ? (this.#pendingSince ?? performance.now()) : undefined;
    const isOverdue = performance.now() - (this.#pendingSince ?? Infinity) > PENDING_MS;
    for (const wait of waiting) {
      if (wait.code === "backoff" ? this.#lastFailure !== undefined : isUnexplained(wait) && !isOverdue) continue;
      if (!this.#shownWaits.has(wait.message)) this.#note(printable(`${this.#id}: ${waitLine(wait)}`));
      this.#shownWaits.add(wait.message);
    }
  }

  /** Prints a failure and its output, unless the one before it was the same. */
  async #showFailure(view: ServiceView): Promise<void> {
    const failure = failureDuringRollout(view);
    const before = this.#lastFailure;
    if (failure === undefined || failure.taskId === before?.taskId) return;
    this.#lastFailure = failure;
    if (failure.message !== before?.message) this.#note(printable(`${this.#id}: ${failureLine(failure)}`));
    else if (this.#hasShownOutput) return;
    const output = outputLines(await lastOutput(this.#operator, failure.taskId));
    for (const line of output) this.#note(line);
    this.#hasShownOutput = output.length > 0;
  }

  /** A failed rollout does not end the wait while the version that still serves gets its further instances. */
  scalesEarlierVersion(view: ServiceView | undefined): boolean {
    if (!this.#isScaling || view?.rollout?.state !== "failed" || isStateful(view.app)) return false;
    const { app, counts, rollout } = view;
    return (
      counts.ready > counts.updated && (rollout.failure!.isStopped || counts.ready < capacityOf(app.instances, app.upgradeStrategy, false).minReady)
    );
  }

  /** Throws if the rollout keeps failing, and the framework will not end it. */
  isDone(view: ServiceView | undefined): boolean {
    const id = this.#id;
    if (view === undefined && this.#action !== "stop") throw new MesarchError("conflict", `${id} was removed during its rollout`);
    if (view === undefined) return true;

    const { status, counts, lastFailure, runVersion, version, rollout } = view;
    if (this.#action === "stop" && status !== "removing") throw overtakenError(id);
    // Scaling works although an earlier rollout has failed.
    if (rollout?.failure !== undefined) {
      const working = this.#isScaling || rollout.failure.isStopped ? counts.ready : counts.updated;
      return this.#action === "scale" && working >= view.app.instances;
    }
    if ((this.#version ??= runVersion) !== runVersion) throw overtakenError(id);
    if (awaitsPromotion(view)) return !this.#isScaling || counts.ready >= view.desired;
    if (this.#isScaling && hasReadyCanary(view) && counts.ready >= view.desired && counts.stopping === 0) return true;
    if (!this.#isScaling) throwIfHeld(view);
    if (rollout?.rollsBack === true) return false;
    if (counts.updated > this.#updated) this.#failures.clear();
    this.#updated = Math.max(this.#updated, counts.updated);
    const isCounted = lastFailure !== undefined && lastFailure.isStep !== true && lastFailure.isEarlyDrop !== true;
    if (isCounted && lastFailure.at >= Date.parse(version) && lastFailure.version >= runVersion) this.#failures.add(lastFailure.taskId);
    if (this.#failures.size >= MAX_FAILURES) {
      const serving = counts.ready > counts.updated ? "; the earlier version keeps serving" : "";
      throw new MesarchError("conflict", `${id} keeps failing${serving}: ${lastFailure!.message}`, { remedy: lastFailure!.remedy ?? remedyFor(id) });
    }
    this.#checkNotices(view);
    return status === "suspended" || (status === "running" && !this.#awaitsPort(view));
  }

  /** An instance without checks is ready before its agent can report that it listens on the wrong port or address. */
  #awaitsPort({ notices = [] }: ServiceView): boolean {
    this.#readySince ??= performance.now();
    return this.#action === "start" && notices.some(({ code }) => code === "port_closed") && performance.now() - this.#readySince < PORT_WAIT_MS;
  }

  /** Throws if the rollout will not finish by itself. */
  #checkNotices({ id, notices = [], volumeBackups = [] }: ServiceView): void {
    const restore = volumeBackups.find(({ activity, problem, probe }) => activity === "restore" && problem !== undefined && probe !== "pending");
    if (restore !== undefined) throw restoreError(id, restore);
    const has = (code: Notice["code"]): boolean => notices.some((notice) => notice.code === code);
    if (has("cancelled") && this.#action === "restart") throw new MesarchError("conflict", `the rollout of ${id} was cancelled`);
    const isRestoring = volumeBackups.some(({ activity }) => activity === "restore");
    const held = isRestoring ? undefined : notices.find(({ code }) => code === "volume_lost" || code === "volume_importing");
    if (held !== undefined) throw new MesarchError("conflict", `the change of ${id} is stored, but waits for you: ${printable(held.message)}`);
    this.#heldSince = has("loopback_holds_rollout") ? (this.#heldSince ?? performance.now()) : undefined;
    if (performance.now() - (this.#heldSince ?? Infinity) < LOOPBACK_WAIT_MS) return;
    throw new MesarchError("conflict", `the new version of ${id} answers only on loopback, so its rollout has paused`, {
      remedy: `Make it listen on 0.0.0.0 and apply it again, or run mesarch service rollback ${id}.`,
    });
  }
}

/** After an automatic rollback, the failure belongs to the version that was given up. */
function failureDuringRollout({ lastFailure, rollout, version }: ServiceView): Failure | undefined {
  return lastFailure !== undefined && lastFailure.at >= Date.parse(rollout?.failure?.runVersion ?? version) ? lastFailure : undefined;
}

function linesOf(view: ServiceView): string[] {
  const { app, rollout, notices = [] } = view;
  return [
    ...(rollout?.state === "rolling_back" ? [`rolling back: ${rollout.failure!.message}`] : []),
    ...(isStep(app) ? [] : [progressOf(view)]),
    ...(view.canary ? [view.canary.message] : []),
    ...notices.map(noticeLine),
  ];
}

function remedyFor(id: string): string {
  return `See mesarch service status ${id} and mesarch service logs ${id} --stderr, then apply a correction or run mesarch service rollback ${id}.`;
}
