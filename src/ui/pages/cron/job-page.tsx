/** One cron job: its definition, and its next, current and past runs. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { jobCommandText } from "../../../core/model/command-text.ts";
import { isUnhealthy } from "../../../core/model/workload-health.ts";
import type { JobReport } from "../../../frameworks/cron/api/pages.ts";
import { Action } from "../../components/action.tsx";
import { Notice, Tags } from "../../components/badge.tsx";
import { Folded } from "../../components/folded.tsx";
import { FrameworkState } from "../../components/framework-state.tsx";
import { HEALTH_TONES, HealthBadge } from "../../components/health.tsx";
import { Card, Facts, Page } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import { Time } from "../../components/time.tsx";
import { commandFramework, pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import {
  formatAmount,
  formatCount,
  formatDuration,
  formatNumber,
  formatTime,
} from "../../format.ts";
import { pageUrl } from "../../links.ts";
import { LastOutput } from "../task/last-output.tsx";
import { Schedule } from "./job-status.tsx";
import { CurrentRuns, PastRuns } from "./runs.tsx";

type Props = { readonly job: JobReport };

const OVERLAPS: Readonly<Record<JobReport["spec"]["overlap"], string>> = {
  skip: "A due run is skipped",
  queue: "A due run waits",
  replace: "A due run replaces it",
  allow: "A due run starts beside it",
};

export function JobPage({ name }: { readonly name: string }): JSX.Element {
  const loaded = useLive(
    (signal) => readFramework<JobReport>("cron", `pages/jobs/${pathSegment(name)}`, signal),
    [name],
    { everyMs: 2_000 },
  );
  const { data } = loaded;
  return (
    <Page
      title={name}
      parent={{ title: "Cron", href: pageUrl(["cron"]) }}
      badges={data && <HealthBadge {...data} isJob />}
      description={data?.spec.description}
      actions={data && <Actions job={data} />}
    >
      <FrameworkState name="cron" live={loaded}>
        {(live) => (
          <Loaded live={live}>
            {(job) => (
              <>
                <Problem job={job} />
                <div class="columns">
                  <Definition job={job} />
                  <NextRuns job={job} />
                </div>
                {job.runs.length > 0 && <CurrentRuns runs={job.runs} />}
                <PastRuns history={job.history} />
              </>
            )}
          </Loaded>
        )}
      </FrameworkState>
    </Page>
  );
}

function Problem({ job: { health, runs, history } }: Props): JSX.Element | null {
  if (health === undefined || !isUnhealthy(health.state)) return null;
  const remedy = runs.find((run) => run.remedy !== undefined)?.remedy;
  const last = history.find(({ taskId }) => taskId !== undefined);
  const hasFailed =
    health.state !== "waiting" && last !== undefined && last.outcome !== "succeeded";
  return (
    <Notice tone={HEALTH_TONES[health.state]}>
      <p class="sentence">{health.reason}</p>
      {remedy !== undefined && <p>{remedy}</p>}
      {hasFailed && <LastOutput taskId={last.taskId!} />}
    </Notice>
  );
}

function Actions({ job: { name, may, isPaused, runs } }: Props): JSX.Element {
  const path = `jobs/${pathSegment(name)}`;
  // The key changes only after a success, so confirming again after a lost reply starts no second run.
  const key = useRef<string | undefined>(undefined);
  const runNow = async (): Promise<string> => {
    key.current ??= crypto.getRandomValues(new Uint32Array(4)).join("-");
    const { run } = await commandFramework<{ readonly run: number }>(
      "cron",
      "POST",
      `${path}/runs`,
      { "Idempotency-Key": key.current },
    );
    key.current = undefined;
    return `Run ${run} of ${name} was requested.`;
  };
  const set = (action: "pause" | "resume") => async (): Promise<string> => {
    await commandFramework("cron", "PUT", `${path}/${action}`);
    return `${name} is ${action}d.`;
  };
  const stopRuns = async (): Promise<string> => {
    await commandFramework("cron", "DELETE", `${path}/runs`);
    return `The runs of ${name} are being stopped.`;
  };
  return (
    <>
      <Action
        label="Stop runs"
        title={`Stop the runs of ${name}?`}
        permitted={may.stop && runs.length > 0}
        danger
        run={stopRuns}
      >
        <p>
          Waiting runs are cancelled, and running ones are killed. None is retried. The schedule
          does not change.
        </p>
      </Action>
      <Action
        label="Pause"
        title={`Pause ${name}?`}
        permitted={may.stop && !isPaused}
        run={set("pause")}
      >
        <p>No further run starts until the job is resumed. A run in progress continues.</p>
      </Action>
      <Action
        label="Resume"
        title={`Resume ${name}?`}
        permitted={may.change && isPaused}
        run={set("resume")}
      >
        <p>It continues with its next due time. The paused time is not made up.</p>
      </Action>
      <Action
        label="Run now"
        title={`Run ${name} now?`}
        permitted={may.change}
        primary
        run={runNow}
      >
        <p>This starts one additional run. The schedule does not change.</p>
      </Action>
    </>
  );
}

function Definition({
  job: { spec, owner, successCount, errorCount, warning },
}: Props): JSX.Element {
  return (
    <Card title="Definition">
      <Facts
        facts={[
          ["Schedule", <Schedule {...spec} />],
          ["Warning", warning],
          [
            "Command",
            <Folded>
              <pre>{jobCommandText(spec)}</pre>
            </Folded>,
          ],
          ["Image", spec.container?.image],
          [
            "Resources",
            `${formatCount(spec.cpus, "CPU")}, ${formatAmount("mem", spec.mem)} of memory`,
          ],
          ["During a run", OVERLAPS[spec.overlap]],
          [
            "Time limit",
            spec.maxCompletionTime === undefined
              ? "None"
              : formatDuration(spec.maxCompletionTime * 1_000),
          ],
          ["Retries", formatNumber(spec.retries)],
          ["Owner", owner.principal],
          [
            "Runs so far",
            `${formatNumber(successCount)} succeeded, ${formatNumber(errorCount)} failed`,
          ],
        ]}
      />
    </Card>
  );
}

function NextRuns({
  job: { upcoming, isPaused, spec, awaitedParents = [], removedParents = [] },
}: Props): JSX.Element {
  const reason = isPaused
    ? "None while the job is paused."
    : removedParents.length > 0
      ? "None until these jobs are defined again:"
      : awaitedParents.length > 0
        ? "When these jobs have completed a run:"
        : spec.schedule === undefined
          ? "It runs only on demand."
          : "The schedule has no further due time.";
  const parents = isPaused ? [] : removedParents.length > 0 ? removedParents : awaitedParents;
  return (
    <Card
      title="Next runs"
      aside={upcoming.length > 0 && <small>In this browser's time zone</small>}
    >
      {upcoming.length > 0 ? (
        <Facts facts={upcoming.map((ms) => [formatTime(ms), <Time ms={ms} />])} />
      ) : (
        <p class="muted">{reason}</p>
      )}
      {parents.length > 0 && <Tags values={parents} />}
    </Card>
  );
}
