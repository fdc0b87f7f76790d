/** A drill while it runs, and its report. */
import type { JSX } from "preact";
import {
  describeRecovery,
  formatShare,
  worstFailedShare,
} from "../../../core/model/drill-application.ts";
import {
  checkedTasks,
  describeFailedShare,
  describeRunner,
  type DrillReport,
} from "../../../core/model/drill-report.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { Card, Stat } from "../../components/page.tsx";
import { now } from "../../components/time.tsx";
import { formatClock, formatMeasured, formatNumber, NONE } from "../../format.ts";
import { phasesOf } from "../leadership/failovers.ts";
import type { Leaders } from "../leadership/masters.tsx";
import { Waterfall } from "../leadership/phases.tsx";
import { Timeline } from "../leadership/timeline.tsx";
import { AffectedServices } from "./affected-services.tsx";
import type { DrillRun } from "./drill-run.ts";
import { DrillTimeline } from "./drill-timeline.tsx";

export const VERDICTS = {
  held: {
    tone: "good",
    title: "Held",
    meaning: "Everything that the drill checked works again, within the objectives.",
  },
  missed: {
    tone: "warn",
    title: "Missed",
    meaning:
      "Everything works again, but the recovery, an outage, the share of failed requests or a loss of data exceeded its objective.",
  },
  failed: {
    tone: "bad",
    title: "Failed",
    meaning:
      "A task was harmed, your check failed, or a service, URL, framework or the cluster did not recover in time.",
  },
} as const;

export const NO_EFFECT = "No effect was seen";

/** The timeline starts this long before the drill. */
const LEAD_IN_MS = 10_000;

const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

interface DrillProgressProps {
  readonly title: string;
  readonly run: DrillRun;
  readonly leaders: Leaders | undefined;
}

export function DrillProgress({
  title,
  run: { startedMs, steps, outcome, stop },
  leaders,
}: DrillProgressProps): JSX.Element {
  const running = (
    <span class="row">
      <Badge tone="info">Running</Badge>
      <button type="button" class="button small" onClick={stop}>
        Stop
      </button>
    </span>
  );
  return (
    <Card title={title} aside={outcome === undefined && running}>
      <div class="stack" role="log">
        <ol class="drill-steps">
          {[
            { atMs: startedMs, text: "checking that the cluster can tolerate the fault" },
            ...steps,
          ].map(({ atMs, text }) => (
            <li>
              <span class="muted">{formatClock(atMs)}</span> {sentence(text)}
            </li>
          ))}
        </ol>
        {outcome !== undefined &&
          ("report" in outcome ? (
            <Verdict report={outcome.report} />
          ) : (
            <Notice tone="warn" title="The drill has no result">
              {sentence(outcome.error)}
            </Notice>
          ))}
      </div>
      {outcome === undefined && leaders && (
        <Timeline {...leaders} spanMs={now.value - startedMs + LEAD_IN_MS} />
      )}
      {outcome !== undefined && "report" in outcome && <Report report={outcome.report} />}
    </Card>
  );
}

export function Verdict({ report }: { readonly report: DrillReport }): JSX.Element {
  const { verdict, effect_seen: effectSeen, findings, recoveries = [] } = report;
  const failed = describeFailedShare(report);
  const { tone, title, meaning } = VERDICTS[verdict];
  const hasNoEffect = effectSeen === false;
  const hasLoss = recoveries.some(({ lost_ms: lostMs }) => lostMs > 0);
  return (
    <Notice
      tone={(hasNoEffect || hasLoss) && tone === "good" ? "warn" : tone}
      title={hasNoEffect ? `${title}: ${NO_EFFECT.toLowerCase()}` : title}
    >
      {meaning}
      {failed !== undefined && ` ${failed}.`}
      {hasNoEffect && (
        <p>The fault changed nothing that the drill observes, so check that it really happened.</p>
      )}
      {recoveries.map((recovery) => (
        <p>{describeRecovery(recovery)}.</p>
      ))}
      {findings.map((finding) => (
        <p>{sentence(finding)}</p>
      ))}
    </Notice>
  );
}

export function Report({ report }: { readonly report: DrillReport }): JSX.Element {
  const { failover_ms: times, objective_ms: objectiveMs, phases_ms: at } = report;
  const {
    timeline,
    urls = [],
    max_outage_ms: maxOutageMs,
    max_failed_share: maxShare,
    max_data_loss_ms: maxLossMs,
    recoveries: [largestLoss] = [],
    completed_rounds: completed,
    check,
  } = report;
  const share = report.failed_share ?? worstFailedShare(urls);
  const excused =
    urls.some(({ judged }) => judged !== undefined) &&
    "; without ingresses while their hosts were down";
  const runner = describeRunner(report);
  const phases = phasesOf({
    detectedMs: at["detected"],
    electedMs: at["elected"],
    loadedMs: at["loaded"],
    agentsConfirmedMs: at["agents_confirmed"],
    firstLaunchMs: at["first_launch"],
  });
  return (
    <>
      <div class="stats">
        <Stat
          label={report.kind === "custom" ? "Longest wait for a new task" : "Until a new task ran"}
          value={times.max === null ? NONE : formatMeasured(times.max)}
        >
          objective {formatMeasured(objectiveMs)}
        </Stat>
        <TaskStats report={report} />
        {urls.length > 0 && (
          <Stat
            label="Longest outage"
            value={formatMeasured(
              Math.max(...urls.map((url) => (url.judged ?? url).longest_outage_ms)),
            )}
          >
            {maxOutageMs === undefined
              ? "no objective"
              : `objective ${formatMeasured(maxOutageMs)}`}
            {excused}
          </Stat>
        )}
        {share !== undefined && (
          <Stat label="Failed requests" value={formatShare(share)}>
            {urls.length > 1 && "at the worst URL; "}
            {maxShare === undefined ? "no objective" : `objective ${formatShare(maxShare)}`}
            {report.share_excludes_outages && " outside outages"}
          </Stat>
        )}
        {largestLoss && (
          <Stat label="Longest interval of lost writes" value={formatMeasured(largestLoss.lost_ms)}>
            {maxLossMs === undefined ? "no objective" : `objective ${formatMeasured(maxLossMs)}`}
          </Stat>
        )}
        {check !== undefined && <Stat label="Your check" value={sentence(check)} />}
      </div>
      {runner !== undefined && <p class="muted">Run by {runner}.</p>}
      {Boolean(completed) && (
        <p class="muted">
          Only {completed} of {report.rounds} rounds were completed. Times, tasks and services cover
          only those.
        </p>
      )}
      {timeline && <DrillTimeline timeline={timeline} urls={urls} />}
      {timeline && report.abridged && (
        <p class="muted">
          This report is abridged, so its timeline may lack later rounds, further URLs and shorter
          outages.
        </p>
      )}
      <AffectedServices report={report} />
      {phases.length > 0 && (
        <>
          <h3>Phases of the failover</h3>
          <Waterfall phases={phases} />
        </>
      )}
      <div>
        <button type="button" class="button" onClick={() => download(report)}>
          {report.abridged ? "Download the abridged report" : "Download the report"}
        </button>
      </div>
    </>
  );
}

function TaskStats({ report }: { readonly report: DrillReport }): JSX.Element {
  const tasks = checkedTasks(report);
  if (tasks === undefined)
    return (
      <Stat label="Tasks checked" value={NONE}>
        no round was completed
      </Stat>
    );
  const { running_before: checked, lost, killed, restarted, duplicated } = tasks;
  const harmed = { lost, killed, restarted, duplicated };
  return (
    <>
      <Stat label="Tasks checked" value={formatNumber(checked)}>
        including the drill's own
        {Boolean(tasks.ended_with_host) && `; ${tasks.ended_with_host} ended with their host`}
      </Stat>
      <Stat
        label="Tasks harmed"
        value={formatNumber(Object.values(harmed).reduce((sum, count) => sum + count))}
      >
        {Object.entries(harmed)
          .map(([fate, count]) => `${count} ${fate}`)
          .join(", ")}
      </Stat>
    </>
  );
}

function download(report: DrillReport): void {
  const href = URL.createObjectURL(
    new Blob([`${JSON.stringify(report, undefined, 2)}\n`], { type: "application/json" }),
  );
  Object.assign(document.createElement("a"), { href, download: `${report.id}.json` }).click();
  URL.revokeObjectURL(href);
}
