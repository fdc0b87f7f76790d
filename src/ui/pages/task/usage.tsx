/** Charts of a task's resource usage. No history is stored anywhere, so they begin when the page is opened. */
import type { JSX } from "preact";
import { useMemo, useRef } from "preact/hooks";
import type { UsageSample } from "../../../core/model/browser/task-relay.ts";
import { Card } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { TimeChart } from "../../components/time-chart.tsx";
import { type Live, useLive } from "../../data/use-live.ts";
import { formatSize } from "../../format.ts";
import { taskJson } from "./task-api.ts";
import { SAMPLE_MS, type UsagePoint, withSample } from "./usage-history.ts";

type Points = readonly UsagePoint[];

interface Resource {
  readonly title: string;
  readonly used: keyof UsagePoint;
  readonly bound: keyof UsagePoint;
  readonly boundTitle: string;
  readonly isBytes: boolean;
}

/** The time axis spans at least this, so that the first samples do not stretch across the chart. */
const MIN_SPAN_MS = 60_000;

const RESOURCES: readonly Resource[] = [
  { title: "CPU", used: "cpusUsed", bound: "cpus", boundTitle: "requested", isBytes: false },
  {
    title: "Memory",
    used: "memoryBytes",
    bound: "memoryLimitBytes",
    boundTitle: "limit",
    isBytes: true,
  },
  { title: "Disk", used: "diskBytes", bound: "diskLimitBytes", boundTitle: "limit", isBytes: true },
];

/** Samples the task while `isActive`, and keeps the samples afterwards. */
export function useUsage(launchId: string, isActive: boolean): Live<Points> {
  const points = useRef<Points>([]);
  const load = async (signal: AbortSignal): Promise<Points> => {
    if (isActive)
      points.current = withSample(
        points.current,
        await taskJson<UsageSample>({ launchId, operation: "usage" }, signal),
      );
    return points.current;
  };
  return useLive(load, [launchId, isActive], { everyMs: isActive ? SAMPLE_MS : Infinity });
}

export function Usage({ live }: { readonly live: Live<Points> }): JSX.Element {
  return (
    <Loaded live={live}>
      {(points) =>
        points.length === 0 ? (
          <Card flush>
            <Empty title="The task is not running">
              Usage is sampled from a running task while this page is open.
            </Empty>
          </Card>
        ) : (
          <>
            <div class="columns">
              {RESOURCES.filter(
                ({ used }) =>
                  used !== "diskBytes" || points.some(({ diskBytes }) => diskBytes !== undefined),
              ).map((resource) => (
                <ResourceCard key={resource.title} resource={resource} points={points} />
              ))}
            </div>
            <small>
              Sampled every {SAMPLE_MS / 1_000} seconds since this page was opened. The dashed line
              is the request or the limit.
            </small>
          </>
        )
      }
    </Loaded>
  );
}

function ResourceCard({
  resource,
  points,
}: {
  readonly resource: Resource;
  readonly points: Points;
}): JSX.Element {
  const { title, used, bound, boundTitle, isBytes } = resource;
  const format = isBytes ? formatSize : (cpus: number): string => String(Number(cpus.toFixed(3)));
  const data = useMemo(() => {
    const series = (field: keyof UsagePoint): (number | null)[] =>
      points.map((point) => point[field] ?? null);
    const timesMs = points.map(({ atMs }) => atMs);
    const endMs = timesMs.at(-1)!;
    const rangeMs = [Math.min(timesMs[0]!, endMs - MIN_SPAN_MS), endMs] as const;
    return { timesMs, rangeMs, used: series(used), bound: series(bound) };
  }, [points]);
  const { [used]: current, [bound]: limit } = points.at(-1)!;
  const summary = (
    <span>
      <strong>{current === undefined ? "Measuring…" : format(current)}</strong>
      {limit !== undefined && <span class="muted">{` · ${boundTitle} ${format(limit)}`}</span>}
    </span>
  );
  return (
    <Card title={title} aside={summary}>
      <TimeChart
        label={`${title} usage over time`}
        data={data}
        format={format}
        unit={isBytes ? "bytes" : undefined}
      />
    </Card>
  );
}
