/**
 * Notices that most of a service's requests fail. It only reports that: no decision of the machine reads the result.
 *
 *     | the sample                       | before it is reported | afterwards                            |
 *     | -------------------------------- | --------------------- | ------------------------------------- |
 *     | most requests fail               | reported after 45 s   | stays                                 |
 *     | at least half of them succeed    | the wait begins again | ends                                  |
 *     | few failures, or a report is due | the wait begins again | ends after two minutes of such samples |
 *
 * A hang counts like failures if it leaves nearly all requests unanswered.
 *
 * The result is stored, so that a takeover does not look like a recovery.
 */
import { describeFailingRequests } from "../../health.ts";
import { recordEvent } from "../../machine/history/history.ts";
import { currentVersion, type Service, type State, updateService } from "../../machine/state.ts";
import type { FailingRequests } from "../../views.ts";
import type { Sample } from "./history.ts";

/** A sample is an average over 20 s, so the failures have lasted for about a minute by then. */
const REPORT_AFTER_MS = 45_000;
const FORGET_AFTER_MS = 120_000;
const MIN_ERRORS_PER_SECOND = 0.5;
const MIN_HANGING_SHARE = 0.9;
/** A smaller change of the share is not stored. */
const PERCENT_STEP = 10;

export class FailingRequestsWatch {
  /** The time of the first sample in a row in which most requests failed. */
  readonly #failingSince = new WeakMap<Service, number>();
  /** For a reported service: the same for samples that show nothing. */
  readonly #unclearSince = new WeakMap<Service, number>();

  /** Returns the value that the service's record should have. That is the same object if nothing has changed. */
  judge(service: Service, sample: Sample, hangingPerSecond: number, now: number): FailingRequests | undefined {
    const { requestsPerSecond = 0, errorsPerSecond = 0 } = sample;
    const isHanging = hangingPerSecond > 0 && hangingPerSecond >= MIN_HANGING_SHARE * requestsPerSecond;
    const failedPerSecond = isHanging ? hangingPerSecond : errorsPerSecond;
    const { failingRequests: reported, proven } = service.record;
    const { app, runVersion } = currentVersion(service);
    const isWorking = requestsPerSecond > 0 && failedPerSecond <= requestsPerSecond / 2;
    // Without a ready instance, the errors are the ingress's own, and the service is reported as down.
    const isFailing = !isWorking && failedPerSecond >= MIN_ERRORS_PER_SECOND && service.readyCount > 0 && app.expectsErrors !== true;
    const since = startOfSeries(this.#failingSince, service, isFailing, now);
    const unclearSince = startOfSeries(this.#unclearSince, service, reported !== undefined && !isFailing, now);
    if (!isFailing) return isWorking || app.expectsErrors === true || now - unclearSince >= FORGET_AFTER_MS ? undefined : reported;
    const percent = Math.round(100 * Math.min(1, failedPerSecond / requestsPerSecond));
    const measured = { percent, ...(isHanging && { isHanging }) };
    if (reported === undefined) return now - since >= REPORT_AFTER_MS ? { ...measured, since, runVersion: proven[0] ?? runVersion } : undefined;
    const isSame = Math.abs(percent - reported.percent) < PERCENT_STEP && reported.isHanging === measured.isHanging;
    return isSame ? reported : { ...measured, since: reported.since, runVersion: reported.runVersion };
  }
}

function startOfSeries(starts: WeakMap<Service, number>, service: Service, continues: boolean, now: number): number {
  if (!continues) starts.delete(service);
  else if (!starts.has(service)) starts.set(service, now);
  return starts.get(service) ?? now;
}

export function storeFailingRequests(state: State, service: Service, failingRequests: FailingRequests | undefined): void {
  const { id, failingRequests: before } = service.record;
  if (state.services.get(id) !== service || state.isStoreFull) return;
  updateService(state, service, { failingRequests });
  if (failingRequests === undefined) {
    recordEvent(state, service, { kind: "health", state: service.history.health, message: "its requests no longer fail" });
  } else if (before === undefined) {
    recordEvent(state, service, { kind: "health", state: "degraded", message: describeFailingRequests(failingRequests) });
  }
}
