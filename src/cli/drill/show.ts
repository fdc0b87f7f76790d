/** Drills for people. */
import { measured, table, type Column, type Kind } from "../output/render.ts";
import { printable } from "../../util/base/printable.ts";
import { countedShare, describeRecovery, failedShare, formatShare, type RequestFigures, type ServiceReport, type UrlObjectives, type UrlReport } from "../../core/model/drill-application.ts";
import { checkedTasks, describeFailedShare, describeRunner, type DrillReport, type FrameworkReport, type RoundReport, type TaskCounts } from "../../core/model/drill-report.ts";

const SHOWN_FRAMEWORKS = 20;
const SHOWN_SERVICES = 10;
const SHOWN_REQUESTS = 3;
const HOW_TO_EXPLAIN = "for the cause of a failed request, run: mesarch trace request ID";

export const drills: Kind<DrillReport> = {
  name: "Drill",
  columns: [
    { header: "ID", value: (row) => row.id },
    { header: "KIND", value: kindOf },
    { header: "ROUNDS", value: (row) => (row.completed_rounds === undefined ? row.rounds : `${row.completed_rounds}/${row.rounds}`), align: "right" },
    { header: "P50", value: (row) => time(row.failover_ms.p50), align: "right" },
    { header: "MAX", value: (row) => time(row.failover_ms.max), align: "right" },
    { header: "OBJECTIVE", value: (row) => time(row.objective_ms), align: "right" },
    { header: "TASKS", value: (row) => row.tasks.running_before || undefined, align: "right" },
    { header: "HARMED", value: (row) => checkedTasks(row) && harmed(checkedTasks(row)!), align: "right" },
    { header: "VERDICT", value: verdictOf },
    { header: "RUN BY", value: (row) => row.run_by && printable(row.run_by), wide: true },
    { header: "CLUSTER", value: (row) => row.cluster, wide: true },
  ],
};

export function drillScreen(report: DrillReport): string {
  const { failover_ms, results, completed_rounds } = report;
  const isCustom = report.kind === "custom";
  const runner = describeRunner(report);
  const lines: [string, string][] = [
    ["Drill", `${kindOf(report)}, ${report.id}`],
    ["Cluster", report.cluster],
    ...(runner === undefined ? [] : [["Run by", printable(runner)] as [string, string]]),
    ...(completed_rounds ? [["Rounds", `${completed_rounds} of ${report.rounds} were completed; times, tasks, frameworks and services cover only those`] as [string, string]] : []),
    [isCustom ? "Wait" : "Failover", `p50 ${time(failover_ms.p50) ?? "-"}, p99 ${time(failover_ms.p99) ?? "-"}, max ${time(failover_ms.max) ?? "-"}; objective ${time(report.objective_ms)}`],
    ["Tasks", describeTasks(report)],
    ...frameworkLines(report.frameworks ?? []),
    ...serviceLines(report),
    ...urlLines(report),
    ...(report.check === undefined ? [] : [["Check", printable(report.check)] as [string, string]]),
    ...report.findings.map((finding): [string, string] => ["Finding", printable(finding)]),
    ...(report.abridged ? [["Abridged", "the whole report is on the host that ran the drill"] as [string, string]] : []),
    ["Verdict", verdictOf(report)],
  ];
  const rounds = results.length === 0 ? "" : `${table(roundColumns(results, isCustom), results)}\n`;
  return `${rounds}${lines.map(([name, value]) => `${name.padEnd(9)} ${value}\n`).join("")}`;
}

export function describeFramework({ id, name, outcome, after_ms }: FrameworkReport): string {
  const outcomes = {
    subscribed: after_ms === null ? "is subscribed" : `subscribed again after ${time(after_ms)}`,
    removed: "was removed",
    finished: "finished its work",
    absent: "did not subscribe again",
  };
  return printable(`${name} ${outcome === "subscribed" ? "" : `(${id}) `}${outcomes[outcome]}`);
}

function describeTasks(report: DrillReport): string {
  const tasks = checkedTasks(report);
  if (tasks === undefined) return `${report.tasks.running_before ? `${report.tasks.running_before} were running; ` : ""}not checked, because no round was completed`;
  const withHost = tasks.ended_with_host ? `; ${tasks.ended_with_host} ended with their host` : "";
  return `${tasks.running_before} were running; ${tasks.lost} lost, ${tasks.killed} killed, ${tasks.restarted} restarted, ${tasks.duplicated} duplicated${withHost}`;
}

function verdictOf(report: DrillReport): string {
  const { recoveries = [], max_data_loss_ms = Infinity } = report;
  const losses = recoveries.map((each) => printable(`${describeRecovery(each)}${each.lost_ms > max_data_loss_ms ? `; objective ${time(max_data_loss_ms)}` : ""}`));
  const remarks = [report.effect_seen === false && "no effect seen", report.verdict === "held" && describeFailedShare(report), ...losses].filter(Boolean);
  return remarks.length === 0 ? report.verdict : `${report.verdict} (${remarks.join("; ")})`;
}

function serviceLines({ services, services_skipped }: DrillReport): [string, string][] {
  if (services_skipped !== undefined) return [["Services", printable(`not compared: ${services_skipped}`)]];
  if (services === undefined) return [];
  if (services.length === 0) return [["Services", "none lost a ready instance"]];
  const lines = services.slice(0, SHOWN_SERVICES).map((each): [string, string] => ["Service", describeService(each)]);
  return services.length > lines.length ? [...lines, ["", `and ${services.length - lines.length} more; -o json lists all`]] : lines;
}

function describeService({ id, outcome, ready_before, ready_after, down_ms }: ServiceReport): string {
  const outcomes = { recovered: "recovered", degraded: "did not recover", changed: "was changed meanwhile" };
  const down = down_ms === 0 ? "never without a ready instance" : `${time(down_ms)} without a ready instance`;
  return printable(`${id} ${outcomes[outcome] ?? outcome}: ${ready_after} of ${ready_before} ready; ${down}`);
}

function urlLines(report: DrillReport): [string, string][] {
  const { urls = [] } = report;
  const lines = urls.flatMap((url): [string, string][] => {
    const { first_failed, slowest } = url.trace_ids ?? {};
    const traces = [first_failed && `first failed ${first_failed}`, slowest && `slowest ${slowest}`].filter(Boolean).join("; ");
    const judged = url.judged && `judged without the time in which its host was down: ${describeFigures(url.judged, report).join("; ")}`;
    const failed = url.failed_request_ids && printable(`failed requests: ${url.failed_request_ids.slice(0, SHOWN_REQUESTS).join(", ")}`);
    const details = [judged, failed, traces && printable(`traces: ${traces}`)].flatMap((line): [string, string][] => (line ? [["", line]] : []));
    return [["URL", describeUrl(url, report)], ...details];
  });
  return urls.some(({ failed_request_ids }) => failed_request_ids !== undefined) ? [...lines, ["Requests", HOW_TO_EXPLAIN]] : lines;
}

function describeUrl(report: UrlReport, objectives: UrlObjectives): string {
  const { url, address, judged, recovered, unmeasured_ms } = report;
  const facts = [
    ...describeFigures(report, judged === undefined ? objectives : {}),
    ...(recovered ? [] : ["it still fails"]),
    ...(unmeasured_ms === 0 ? [] : [`${time(unmeasured_ms)} not measured`]),
  ];
  const isInUrl = address === undefined || URL.parse(url)?.hostname === address;
  return printable(`${url}${isInUrl ? "" : ` at ${address}`}: ${facts.join("; ")}`);
}

/** An objective is shown only if it was missed. */
function describeFigures(figures: RequestFigures, objectives: UrlObjectives): string[] {
  const { max_outage_ms = Infinity, max_failed_share = Infinity, share_excludes_outages } = objectives;
  const { sent, failed, longest_outage_ms } = figures;
  const [share, counted] = [failedShare(figures), countedShare(figures, objectives)];
  return [
    `${failed} of ${sent} requests failed${failed === 0 ? "" : ` (${formatShare(share)})`}`,
    ...(share_excludes_outages && failed > 0 ? [`${formatShare(counted)} outside outages`] : []),
    ...(counted > max_failed_share ? [`objective ${formatShare(max_failed_share)}`] : []),
    longest_outage_ms === 0 ? "no outage" : `longest outage ${time(longest_outage_ms)}`,
    ...(longest_outage_ms > max_outage_ms ? [`objective ${time(max_outage_ms)}`] : []),
  ];
}

function kindOf({ kind, name }: DrillReport): string {
  return printable(name === undefined ? kind : `${kind} (${name})`);
}

function frameworkLines(frameworks: readonly FrameworkReport[]): [string, string][] {
  const lines = frameworks.slice(0, SHOWN_FRAMEWORKS).map((each): [string, string] => ["Framework", describeFramework(each)]);
  return frameworks.length > lines.length ? [...lines, ["", `and ${frameworks.length - lines.length} more; -o json lists all`]] : lines;
}

/** Phases are those that were measured, since each kind has its own. */
function roundColumns(results: readonly RoundReport[], isCustom: boolean): Column<RoundReport>[] {
  const phases = [...new Set(results.flatMap(({ phases_ms }) => Object.keys(phases_ms)))];
  return [
    { header: "ROUND", value: (row) => row.round, align: "right" },
    { header: isCustom ? "LEADER BEFORE" : "TARGET", value: (row) => row.from },
    { header: "LEADER", value: (row) => row.to },
    { header: "CAUSE", value: (row) => row.cause },
    ...phases.map((phase): Column<RoundReport> => ({
      header: phase.toUpperCase().replaceAll("_", " "),
      value: (row) => measured(row.phases_ms[phase]),
      align: "right",
    })),
    { header: isCustom ? "LONGEST WAIT" : "FAILOVER", value: (row) => measured(row.failover_ms), align: "right" },
    { header: "TASKS", value: (row) => row.tasks.running_before, align: "right" },
    { header: "HARMED", value: (row) => harmed(row.tasks), align: "right" },
  ];
}

function harmed({ lost, killed, restarted, duplicated }: TaskCounts): number {
  return lost + killed + restarted + duplicated;
}

function time(ms: number | null): string | undefined {
  return measured(ms ?? undefined);
}
