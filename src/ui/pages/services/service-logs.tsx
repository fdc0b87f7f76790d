/** Both output streams of a service's instances, of its last failed one and of its release step, in one view. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import type { PastInstances } from "../../../frameworks/services/machine/history/past-instances.ts";
import { Notice } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Empty, Loading } from "../../components/states.tsx";
import { pathSegment, readFramework } from "../../data/framework-api.ts";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { matchingBlocks } from "../task/log-text.ts";
import { LineFilter, LogView } from "../task/logs.tsx";
import { LogPoller, type LogSource } from "./log-poller.ts";

/** By the name of the source. */
type Errors = ReadonlyMap<string, Error>;

const MAX_SOURCES = 12;
const POLL_MS = 1_500;

export function ServiceLogs({ service }: { readonly service: ServiceReport }): JSX.Element {
  const list = useList();
  const chosen = list.filters["instance"] ?? "";
  const [isPaused, setPaused] = useState(false);
  const isIdle = service.instances.length === 0 && !service.isStep;
  const past = useLive(
    async (signal) => (isIdle ? lastInstances(service.id, signal) : []),
    [service.id, isIdle],
  );
  const all = sourcesOf(service, past.data ?? []);
  const sources = all.filter(({ name }) => chosen === "" || name === chosen);
  const poller = useMemo(() => new LogPoller(), [service.id, chosen]);
  // A log that is chosen during a pause is still read once.
  const poll = async (signal: AbortSignal): Promise<Errors> =>
    (isPaused && errors) || poller.poll(sources.slice(0, MAX_SOURCES), signal);
  const errors: Errors | undefined = useLive(poll, [service.id, chosen, past.data?.length], {
    everyMs: POLL_MS,
  }).data;
  const isLoading = errors === undefined || (past.data === undefined && past.error === undefined);
  const blocks = matchingBlocks(poller.log.text.blocks, list.search);
  const names = [...new Set(["", ...all.map(({ name }) => name), chosen])];
  return (
    <Card flush>
      <div class="table-toolbar row">
        <select
          aria-label="Instance"
          value={chosen}
          onChange={(event) => list.update({ instance: event.currentTarget.value })}
        >
          {names.map((name) => (
            <option value={name}>{name || "All instances"}</option>
          ))}
        </select>
        <LineFilter list={list} />
        <button type="button" class="button toolbar-end" onClick={() => setPaused(!isPaused)}>
          {isPaused ? "Continue" : "Pause"}
        </button>
      </div>
      {errors !== undefined && errors.size > 0 && (
        <div class="card-body">
          <Notice tone="warn" title={`Cannot read the logs of ${[...errors.keys()].join(", ")}`}>
            {[...errors.values()][0]!.message}
          </Notice>
        </div>
      )}
      {blocks.length > 0 && <LogView label="Logs of the instances" blocks={blocks} />}
      {blocks.length === 0 && isLoading && <Loading />}
      {blocks.length === 0 && !isLoading && errors.size === 0 && (
        <Empty
          title={
            sources.length === 0
              ? "No instance is running"
              : list.search === ""
                ? "No output yet"
                : "No matching lines"
          }
        />
      )}
      {isIdle && sources.length > 0 && (
        <p class="table-footer muted">
          No instance is running. This is the output of the last ones.
        </p>
      )}
      {sources.length > MAX_SOURCES && (
        <p class="table-footer muted">
          Only the first {MAX_SOURCES} logs are merged. Choose an instance to read another one.
        </p>
      )}
    </Card>
  );
}

type Task = Pick<LogSource, "taskId" | "index">;

/** Returns the instance that ended last at each index. */
async function lastInstances(id: string, signal: AbortSignal): Promise<Task[]> {
  const { instances } = await readFramework<PastInstances>(
    "services",
    `past-instances/${pathSegment(id)}`,
    signal,
  );
  const byIndex = new Map(instances.map((instance) => [instance.index, instance]));
  return [...byIndex.values()].sort((a, b) => a.index - b.index);
}

function sourcesOf(
  { instances, lastFailure, unstable, releaseStep, rollout }: ServiceReport,
  past: readonly Task[],
): LogSource[] {
  const running = instances.filter(
    ({ phase, hostState }) => (phase === "running" || phase === "ended") && hostState === undefined,
  );
  const failed =
    lastFailure?.host && (running.length === 0 || unstable?.restarting.includes(lastFailure.index))
      ? [lastFailure]
      : [];
  const sources = (past.length > 0 ? past : [...failed, ...running]).map(({ taskId, index }) => ({
    taskId,
    index,
    name: `#${index}`,
  }));
  const showsStep = releaseStep?.host && (rollout !== undefined || instances.length === 0);
  return showsStep ? [{ taskId: releaseStep.taskId, index: 4, name: "step" }, ...sources] : sources;
}
