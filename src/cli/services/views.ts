/** How services, their instances and their changes are shown to people. */
import { wordsText } from "../../core/model/command-text.ts";
import { changeForOutput } from "../../core/model/redaction/output.ts";
import { HIDDEN } from "../../util/base/redaction.ts";
import { shortDigest } from "../../core/model/images/image-pins.ts";
import { describeClient, hasOwnAddress, networkGroupsOf } from "../../frameworks/services/definitions/isolation.ts";
import { isWarning } from "../../core/model/problems/notices.ts";
import type { VolumeProtection } from "../../core/model/volumes/volume-protection.ts";
import { isUnhealthy } from "../../core/model/workload-health.ts";
import { printable } from "../../util/base/printable.ts";
import { SECRETS_DIGEST } from "../compose/secrets-digest.ts";
import { withRemedy } from "../../frameworks/common/waiting/explanation.ts";
import type { ChangeReport, ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { TransferView } from "../../frameworks/services/copy-views.ts";
import type { Failure, InstanceView, Notice, ServiceView, Waiting } from "../../frameworks/services/views.ts";
import { describeSaves } from "../output/protection.ts";
import { age, type Column, type Kind, table } from "../output/render.ts";
import { autoscaleLines, rangeOf } from "./autoscaling.ts";
import { canaryLines } from "./canary.ts";
import { releaseLines } from "./release.ts";
import { sharingLines } from "./sharing.ts";
import { volumeUsageLines } from "./volume-usage.ts";

const MAX_VOLUME_LINES = 10;
/** A failed move or recovery is shown for this long. The events keep it. */
const FAILED_TRANSFER_MS = 86_400_000;

export const services: Kind<ServiceView> = {
  name: "Service",
  columns: [
    { header: "ID", value: ({ id }) => id },
    { header: "STATUS", value: ({ health, status }) => health?.state ?? status },
    { header: "READY", value: ({ counts, app, desired }) => `${counts.ready}/${desired ?? app.instances}${rangeOf(app)}` },
    { header: "RESTARTS", value: ({ restarts }) => restarts, align: "right", wide: true },
    { header: "CPUS", value: ({ app }) => app.cpus, align: "right" },
    { header: "MEM", value: ({ app }) => `${app.mem}MiB`, align: "right" },
    { header: "CHANGED", value: ({ version }) => `${age(Date.now() - Date.parse(version))} ago` },
    { header: "OWNER", value: ({ owner }) => owner.principal, wide: true },
    { header: "RUNS", value: ({ app }) => (app.container?.docker?.image ?? app.cmd ?? wordsText(app.args ?? [])).slice(0, 60) },
  ],
};

const instanceColumns: readonly Column<InstanceView>[] = [
  { header: "INDEX", value: ({ index }) => index, align: "right" },
  { header: "TASK", value: ({ taskId }) => taskId },
  { header: "STATE", value: stateOf },
  { header: "HOST", value: ({ host }) => host },
  { header: "PORTS", value: ({ ports }) => ports.flatMap(({ hostPort }) => hostPort ?? []).join(",") },
  { header: "AGE", value: ({ startedAt }) => (startedAt === undefined ? undefined : age(Date.now() - startedAt)) },
  { header: "VERSION", value: ({ runVersion }) => runVersion },
  { header: "RESTARTS", value: ({ restarts }) => restarts, align: "right" },
];

export function statusText(service: ServiceDetails, output: readonly string[] = []): string {
  const { id, status, health, owner, versions, instances, routes = [] } = service;
  const { app, imageDigests = {} } = service;
  const withDigest = (text: string, digest: string | undefined): string => (digest === undefined ? text : `${text} (${shortDigest(digest)})`);
  const newest = versions.slice(0, 5).map((version) => withDigest(version, imageDigests[version]));
  const lines = [
    `${id}: ${health?.state ?? status}, ${progressOf(service)}`,
    ...(health !== undefined && isUnhealthy(health.state) ? [`reason: ${health.reason}`] : []),
    ...(owner.principal === "" ? [] : [`owner: ${owner.principal}`]),
    ...(service.stableAddress === undefined ? [] : [`stable address: ${service.stableAddress}`]),
    ...autoscaleLines(service, Date.now()),
    ...isolationLines(app),
    ...routes.map(({ url }) => `url: ${url}`),
    ...(app.imageDigest === undefined ? [] : [`image: ${withDigest(app.container!.docker!.image, app.imageDigest)}`]),
    `versions: ${newest.join(", ")}${versions.length > 5 ? ", …" : ""}`,
    ...releaseLines(service),
    ...canaryLines(service, Date.now()),
    ...problemsOf(service),
    ...transferLines(service),
    ...sharingLines(service),
    ...volumeUsageLines(service),
    ...protectionLines(service),
    ...output,
    ...routes.flatMap(({ url, problem }) =>
      problem === undefined ? [] : [`warning (${url}): ${[problem.message, problem.remedy ?? []].flat().join(". ")}`],
    ),
  ];
  return `${lines.map((line) => printable(line)).join("\n")}\n${instances.length === 0 ? "" : `\n${table(instanceColumns, instances)}`}`;
}

/** Instances with warnings come first, because the list is cut off. */
export function protectionLines({ id, protection = [] }: ServiceDetails): string[] {
  if (protection.length === 0) return [];
  if (protection.every(({ copy, backup, warnings }) => (copy ?? backup ?? warnings[0]) === undefined)) return ["volumes: no copy, no backup"];
  const shown = protection.toSorted((a, b) => b.warnings.length - a.warnings.length).slice(0, MAX_VOLUME_LINES);
  const lines = shown.flatMap((volumes) => [`volumes${which([volumes.index])}: ${describeSaves(volumes, Date.now())}`, ...volumeWarnings(volumes)]);
  return shown.length < protection.length ? [...lines, `mesarch data copies ${id} lists the volumes of all instances`] : lines;
}

export function protectionWarnings({ protection = [] }: ServiceDetails): string[] {
  return protection
    .filter(({ warnings }) => warnings.length > 0)
    .slice(0, MAX_VOLUME_LINES)
    .flatMap(volumeWarnings);
}

function volumeWarnings({ index, warnings }: VolumeProtection): string[] {
  return warnings.map(({ message }) => `warning${which([index])}: ${message}`);
}

function transferLines({ copies = [] }: ServiceView): string[] {
  const lines = copies.flatMap(({ index, transfer }) => {
    if (transfer === undefined || transfer.stage === "done") return [];
    const ageMs = Date.now() - transfer.startedAt;
    return transfer.stage === "failed" && ageMs > FAILED_TRANSFER_MS ? [] : [`instance ${index}, ${age(ageMs)} ago: ${stageText(transfer)}`];
  });
  return lines.slice(0, MAX_VOLUME_LINES);
}

export function stageText({ kind, stage, fromHost, toHost, message }: TransferView): string {
  const course = toHost === undefined || toHost === fromHost ? "" : ` from ${fromHost} to ${toHost}`;
  return `${kind}${course}${stage === "failed" ? " failed" : ""}: ${message ?? (stage === "done" ? "waiting until the instance is ready" : stage)}`;
}

export function progressOf({ status, counts, app, desired, ended = 0 }: ServiceView): string {
  if (status === "removing") return `${counts.running + counts.staged + counts.unreachable} left`;
  const others = {
    "of an earlier version": counts.ready - counts.updated,
    starting: counts.staged,
    stopping: counts.stopping,
    unreachable: counts.unreachable,
    "ended with status 0": ended,
  };
  return [
    `${counts.updated}/${desired ?? app.instances} ready`,
    ...Object.entries(others).flatMap(([what, count]) => (count > 0 ? [`${count} ${what}`] : [])),
  ].join(", ");
}

function problemsOf({ waiting, notices = [], lastFailure }: ServiceView): string[] {
  return [...waiting.map(waitLine), ...notices.map(noticeLine), ...(lastFailure === undefined ? [] : [failureLine(lastFailure)])];
}

export function waitLine(wait: Waiting): string {
  return wait.indexes.length === 0 ? withRemedy(wait) : `waiting${which(wait.indexes)}: ${withRemedy(wait)}`;
}

export function noticeLine({ code, indexes, message }: Notice): string {
  return isWarning({ code }) ? `warning${which(indexes)}: ${message}` : message;
}

export function failureLine(failure: Failure): string {
  const place = failure.host === "" ? "" : ` on ${failure.host}`;
  return `last failure: ${failure.taskId}${place}, ${failure.state}: ${withRemedy(failure)}`;
}

function which(indexes: readonly number[]): string {
  if (indexes.length === 0) return "";
  return indexes.length === 1 ? ` (instance ${indexes[0]})` : ` (${indexes.length} instances)`;
}

export function changesText({ changes, steps = [] }: ChangeReport): string {
  const actions = {
    start: "create",
    scale: "scale",
    restart: "replace all instances",
    stop: "remove",
    update: "update without a restart",
    none: "unchanged",
  };
  const show = (value: unknown): string => (value === undefined ? "(none)" : value === HIDDEN ? HIDDEN : JSON.stringify(value));
  const lines = changes.flatMap(({ id, action, differences, keptSince }) => [
    `${id}: ${steps.includes(id) ? `${action === "start" ? "create" : "new release"}, with a release step` : actions[action]}`,
    ...(keptSince === undefined ? [] : [`  continues with the volumes that were kept at its removal of ${keptSince}`]),
    ...differences.map(({ field, from, to }) =>
      field === "imageDigest"
        ? imageChangeLine(from, to)
        : field === `env.${SECRETS_DIGEST}`
          ? "  its secrets have changed"
          : `  ${field}: ${show(from)} -> ${show(to)}`,
    ),
  ]);
  return lines.map((line) => `${printable(line)}\n`).join("");
}

/** A framework of release 0.9.0 or earlier sends every value. */
export function reportForOutput(report: ChangeReport): ChangeReport {
  return { ...report, changes: report.changes.map((change) => ({ ...change, differences: change.differences.map(changeForOutput) })) };
}

function imageChangeLine(from: unknown, to: unknown): string {
  if (typeof to !== "string") return "  its image is chosen at the first launch";
  return typeof from === "string" ? `  its image has changed: ${shortDigest(from)} -> ${shortDigest(to)}` : `  its image is ${shortDigest(to)}`;
}

function stateOf({ phase, stopReason, isReady, isPrimary, healthy, hostState, isDiskFailed, hold }: InstanceView): string {
  if (stopReason === "reserving") return "creating its volumes";
  if (stopReason === "lent") return "one-off command";
  if (stopReason === "holder") return "stopping with its volumes";
  if (stopReason !== undefined) return `stopping (${stopReason})`;
  if (isDiskFailed) return "disk failed";
  if (hostState !== undefined) return hostState === "silent" ? "host silent" : "agent overdue";
  if (hold !== undefined && phase === "running") return `${hold}, held without traffic`;
  const state = phase !== "running" ? phase : isReady ? "ready" : healthy === false ? "unhealthy" : "not ready";
  return isPrimary === true ? `${state}, primary` : state;
}

/** A service with the defaults has no line. */
function isolationLines(app: ServiceDetails["app"]): string[] {
  const { networkGroups, allowFrom, outbound } = app;
  if ((networkGroups ?? allowFrom ?? outbound) === undefined || !hasOwnAddress(app)) return [];
  const groups = `network groups: ${networkGroupsOf(app).join(", ")}${outbound === false ? " (no outbound connections)" : ""}`;
  return [groups, ...(allowFrom === undefined ? [] : [`also admits: ${allowFrom.map(describeClient).join(", ")}`])];
}
