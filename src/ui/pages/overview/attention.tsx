/** The top of the overview: the list of problems. */
import type { JSX } from "preact";
import type { StatusFacts } from "../../../core/model/problems/cluster.ts";
import { OTHER_HOSTS } from "../../../core/model/problems/hosts.ts";
import { listProblems } from "../../../core/model/problems/list.ts";
import {
  commandLines,
  describeProblem,
  type Problem,
} from "../../../core/model/problems/problem.ts";
import type { HealthReading } from "../../../core/model/problems/workloads.ts";
import { type HealthReport, unhealthyCount } from "../../../core/model/workload-health.ts";
import { Badge, Notice, type Tone } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import {
  type FrameworkName,
  FrameworkUnavailable,
  readFramework,
} from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatEnum } from "../../format.ts";
import { links, pageUrl } from "../../links.ts";

interface Source {
  readonly framework: FrameworkName;
  readonly noun: "service" | "job";
  readonly report: HealthReport;
  readonly reading: HealthReading | undefined;
  readonly isLoading: boolean;
}

const MAX_SHOWN = 10;
const NO_WORKLOADS: HealthReport = { counts: {}, workloads: [] };

function useSource(framework: FrameworkName, noun: Source["noun"]): Source {
  const { data, error } = useLive(
    (signal) => readFramework<HealthReport>(framework, "health", signal),
    [],
  );
  const isAbsent = error instanceof FrameworkUnavailable && error.outage === "absent";
  return {
    framework,
    noun,
    report: data ?? NO_WORKLOADS,
    reading: error === undefined || isAbsent ? data : { error: error.message },
    isLoading: data === undefined && error === undefined,
  };
}

export function Attention({ status }: { readonly status: StatusFacts }): JSX.Element | null {
  const sources = [useSource("services", "service"), useSource("cron", "job")] as const;
  const { problems, omitted } = listProblems(status, {
    services: sources[0].reading,
    jobs: sources[1].reading,
  });
  if (problems.length === 0) return <NoProblems sources={sources} />;
  const lists = sources
    .filter(({ report }) => unhealthyCount(report) > 0)
    .map(({ framework, noun, report }) => (
      <a href={pageUrl([framework], { health: "unhealthy" })}>
        {formatCount(unhealthyCount(report), noun)}
      </a>
    ));
  return (
    <Card title="Needs attention" aside={<span class="row">{lists}</span>} flush>
      <ul class="attention" aria-label="Needs attention">
        {problems.slice(0, MAX_SHOWN).map((problem) => (
          <Entry problem={problem} />
        ))}
      </ul>
      {problems.length + omitted > MAX_SHOWN && (
        <p class="table-footer muted">
          Only the most urgent are shown. <code>mesarch status</code> lists more.
        </p>
      )}
    </Card>
  );
}

function NoProblems({ sources }: { readonly sources: readonly Source[] }): JSX.Element | null {
  const totals = sources.flatMap(({ report, noun }) => {
    const total = Object.values(report.counts).reduce((sum, count) => sum + count, 0);
    return total === 0 ? [] : [formatCount(total, noun)];
  });
  if (totals.length === 0 || sources.some(({ isLoading }) => isLoading)) return null;
  return <Notice tone="good" title={`No problems in ${totals.join(" and ")}`} />;
}

function Entry({ problem }: { readonly problem: Problem }): JSX.Element {
  const { code, kind, subject, state, workload, cause, remedy } = problem;
  const href = hrefOf(problem);
  return (
    <li data-code={code}>
      <Badge tone={toneOf(problem)}>{kind === "etcd" ? kind : formatEnum(state ?? kind)}</Badge>
      <span class="row">
        {href === undefined ? subject : <a href={href}>{subject}</a>}
        {workload?.type === "job" && <span class="tag">job</span>}
      </span>
      <div>
        <p>{workload === undefined ? describeProblem(problem) : cause}</p>
        <p class="muted">{remedy}</p>
        {commandLines(problem).map((command) => (
          <p>
            <code>{command}</code>
          </p>
        ))}
      </div>
    </li>
  );
}

function toneOf({ severity, state, isExpected }: Problem): Tone {
  if (severity === "failure" || state === "failing") return "bad";
  return isExpected === true && state === undefined ? "info" : "warn";
}

function hrefOf({ kind, subject, workload }: Problem): string | undefined {
  if (workload !== undefined) return links[workload.type](workload.name);
  if (kind === "framework") return pageUrl([subject]);
  if (kind === "host" && subject !== OTHER_HOSTS) return links.agent(subject);
  return kind === "host" || subject === "agents" ? links.agents() : undefined;
}
