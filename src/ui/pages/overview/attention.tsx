/** The top of the overview: the services and jobs that are unhealthy, and why. */
import type { JSX } from "preact";
import {
  byUrgency,
  type HealthReport,
  unhealthyCount,
} from "../../../core/model/workload-health.ts";
import { Notice } from "../../components/badge.tsx";
import { HealthBadge } from "../../components/health.tsx";
import { Card } from "../../components/page.tsx";
import {
  type FrameworkName,
  FrameworkUnavailable,
  readFramework,
} from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount } from "../../format.ts";
import { links, pageUrl } from "../../links.ts";

interface Source {
  readonly framework: FrameworkName;
  readonly noun: "service" | "job";
  readonly report: HealthReport;
  readonly isLoading: boolean;
  readonly error: Error | undefined;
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
    isLoading: data === undefined && error === undefined,
    error: isAbsent ? undefined : error,
  };
}

export function Attention(): JSX.Element {
  const sources = [useSource("services", "service"), useSource("cron", "job")];
  const affected = sources.filter(({ report }) => unhealthyCount(report) > 0);
  const totals = sources.flatMap(({ report, noun }) => {
    const total = Object.values(report.counts).reduce((sum, count) => sum + count, 0);
    return total === 0 ? [] : [formatCount(total, noun)];
  });
  const atRisk =
    sources[0]!.report.volumes?.listed.filter(({ warnings }) => warnings.length > 0) ?? [];
  const isKnown = sources.every(({ isLoading, error }) => !isLoading && error === undefined);
  return (
    <>
      {sources.map(
        ({ framework, noun, error }) =>
          error && (
            <Notice key={framework} tone="warn" title={`The current health of ${noun}s is unknown`}>
              <p>
                {error.message} <a href={pageUrl([framework])}>See the {noun}s</a>
              </p>
            </Notice>
          ),
      )}
      {affected.length > 0 && <Unhealthy sources={affected} />}
      {atRisk.length > 0 && (
        <Notice tone="warn" title="Volumes need attention">
          {atRisk.map(({ service, index, warnings }) => (
            <p key={`${service} ${index}`}>
              <a href={links.service(service)}>{service}</a>, instance {index}:{" "}
              {warnings[0]!.message}
            </p>
          ))}
        </Notice>
      )}
      {affected.length === 0 && atRisk.length === 0 && isKnown && totals.length > 0 && (
        <Notice tone="good" title={`No problems in ${totals.join(" and ")}`} />
      )}
    </>
  );
}

function Unhealthy({ sources }: { readonly sources: readonly Source[] }): JSX.Element {
  const workloads = sources
    .flatMap(({ report, noun }) => report.workloads.map((workload) => ({ ...workload, noun })))
    .sort(byUrgency);
  const lists = sources.map(({ framework, noun, report }) => (
    <a href={pageUrl([framework], { health: "unhealthy" })}>
      {formatCount(unhealthyCount(report), noun)}
    </a>
  ));
  return (
    <Card title="Needs attention" aside={<span class="row">{lists}</span>} flush>
      <ul class="attention" aria-label="Needs attention">
        {workloads.slice(0, MAX_SHOWN).map(({ name, noun, health }) => (
          <li key={`${noun} ${name}`}>
            <HealthBadge health={health} />
            <span class="row">
              <a href={links[noun](name)}>{name}</a>
              {noun === "job" && <span class="tag">job</span>}
            </span>
            <p>{health.reason}</p>
          </li>
        ))}
      </ul>
      {workloads.length > MAX_SHOWN && (
        <p class="table-footer muted">Only the {MAX_SHOWN} most urgent are shown.</p>
      )}
    </Card>
  );
}
