/** The form in which the cluster stores the report of a drill: JSON of a bounded size. */
import { longestIntervals, missesObjective, type UrlObjectives, type UrlReport } from "./drill-application.ts";
import { type DrillReport, verdicts } from "./drill-report.ts";
import { utf8Length } from "./ids.ts";
import { type Check, isBoolean, isNumber, isObject, isString, listOf, objectWith, optional } from "./shape-checks.ts";

/** All reports together fit into one response. */
export const storedReportLimits = Object.freeze({ count: 50, bytes: 16 * 1024 });

const MAX_FINDING_LENGTH = 500;

/** Shortens the report's lists until it fits. The verdict and the totals still cover all rounds. */
export function encodeReport(report: DrillReport): string {
  let json = JSON.stringify(report);
  for (let length = 20; length >= 0 && utf8Length(json) > storedReportLimits.bytes; length--) json = JSON.stringify(abridge(report, length));
  return json;
}

function abridge(report: DrillReport, length: number): DrillReport {
  const { frameworks, services, recoveries, urls, timeline, findings, results } = report;
  return {
    ...report,
    abridged: true,
    ...(frameworks && { frameworks: frameworks.slice(0, length) }),
    ...(services && { services: services.slice(0, length) }),
    // The largest loss may have decided the verdict, so it always stays.
    ...(recoveries && { recoveries: recoveries.slice(0, Math.max(1, length)) }),
    ...(urls && { urls: abridgeUrls(urls, report, length) }),
    ...(timeline && { timeline: { ...timeline, faults: timeline.faults.slice(0, length), leaders: timeline.leaders.slice(0, 2 * length) } }),
    // If a drill has ended early, its last finding is the reason.
    findings: findings.slice(Math.max(0, findings.length - length)).map((finding) => finding.slice(0, MAX_FINDING_LENGTH)),
    results: results.slice(0, length).map(({ frameworks: _, services: __, ...round }) => ({ ...round, findings: [] })),
  };
}

/** Keeps the worst URLs, and the longest outages of each. */
function abridgeUrls(urls: readonly UrlReport[], objectives: UrlObjectives, length: number): UrlReport[] {
  const rank = (url: UrlReport): number => (url.recovered ? Number(missesObjective(url, objectives)) : 2);
  const worstFirst = urls.toSorted((a, b) => rank(b) - rank(a) || b.longest_outage_ms - a.longest_outage_ms);
  return worstFirst.slice(0, length).map((url) => ({
    ...url,
    outages: longestIntervals(url.outages, length),
    ...(url.failed_request_ids && { failed_request_ids: url.failed_request_ids.slice(0, length) }),
  }));
}

/** Returns undefined unless the command line and the UI can show it. The fields and kinds of later releases are accepted. */
export function decodeReport(json: string): DrillReport | undefined {
  try {
    const value: unknown = JSON.parse(json);
    return isReport(value) && hasTaskCounts(value as DrillReport) ? (value as DrillReport) : undefined;
  } catch {
    return undefined;
  }
}

const isTime: Check = (value) => value === null || isNumber(value);
const isPhases: Check = (value) => isObject(value) && Object.values(value).every(isNumber);

const isCounts = objectWith({
  running_before: isNumber,
  lost: isNumber,
  killed: isNumber,
  restarted: isNumber,
  duplicated: isNumber,
  ended_with_host: optional(isNumber),
});

const interval = { from_ms: isNumber, to_ms: isNumber };

const isTimeline = objectWith({
  end_ms: isNumber,
  faults: listOf(objectWith({ round: isNumber, fault_ms: isNumber, repair_ms: optional(isNumber), recovered_ms: optional(isNumber) })),
  leaders: listOf(objectWith({ ...interval, master: isString })),
});

const figures = { sent: isNumber, failed: isNumber, failed_in_outages: optional(isNumber), longest_outage_ms: isNumber };

const isUrl = objectWith({
  url: isString,
  address: optional(isString),
  ...figures,
  judged: optional(objectWith(figures)),
  recovered: isBoolean,
  outages: listOf(objectWith({ ...interval, failed: isNumber, reason: isString })),
  unmeasured_ms: isNumber,
  failed_request_ids: optional(listOf(isString)),
  trace_ids: optional(objectWith({ first_failed: optional(isString), slowest: optional(isString) })),
});

const isService = objectWith({ id: isString, outcome: isString, ready_before: isNumber, ready_after: isNumber, down_ms: isNumber });

const isRecovery = objectWith({
  service: isString,
  index: isNumber,
  volumes: listOf(isString),
  lost_from: isString,
  lost_until: isString,
  lost_ms: isNumber,
});

/** Without a completed round, no task was checked. */
function hasTaskCounts({ failover_ms, tasks }: DrillReport): boolean {
  return failover_ms.max === null || isCounts(tasks);
}

const isReport = objectWith({
  id: (value) => isString(value) && /^[\w-]{1,64}$/.test(value),
  kind: isString,
  name: optional(isString),
  started_at: isString,
  run_by: optional(isString),
  run_from: optional(isString),
  cluster: isString,
  rounds: isNumber,
  completed_rounds: optional(isNumber),
  max_data_loss_ms: optional(isNumber),
  recoveries: optional(listOf(isRecovery)),
  objective_ms: isNumber,
  verdict: (value) => verdicts.some((verdict) => verdict === value),
  failover_ms: objectWith({ p50: isTime, p99: isTime, max: isTime }),
  tasks: objectWith({ running_before: optional(isNumber) }),
  frameworks: optional(listOf(objectWith({ id: isString, name: isString, outcome: isString, after_ms: isTime }))),
  effect_seen: optional(isBoolean),
  services: optional(listOf(isService)),
  services_skipped: optional(isString),
  urls: optional(listOf(isUrl)),
  max_outage_ms: optional(isNumber),
  max_failed_share: optional(isNumber),
  failed_share: optional(isNumber),
  check: optional(isString),
  timeline: optional(isTimeline),
  phases_ms: isPhases,
  findings: listOf(isString),
  results: listOf(
    objectWith({ round: isNumber, failover_ms: isNumber, from: isString, to: isString, cause: isString, phases_ms: isPhases, tasks: isCounts }),
  ),
});
