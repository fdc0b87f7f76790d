/** Both output streams of a service's instances, of its last failed one and of its release step, in one view. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Notice } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Empty, Loading } from "../../components/states.tsx";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { matchingBlocks } from "../task/log-text.ts";
import { LineFilter, LogView } from "../task/logs.tsx";
import { LogPoller, type LogSource } from "./log-poller.ts";

const MAX_SOURCES = 12;
const POLL_MS = 1_500;

export function ServiceLogs({ service }: { readonly service: ServiceReport }): JSX.Element {
  const list = useList();
  const chosen = list.filters["instance"] ?? "";
  const [isPaused, setPaused] = useState(false);
  const all = sourcesOf(service);
  const sources = all.filter(({ name }) => chosen === "" || name === chosen);
  const poller = useMemo(() => new LogPoller(), [service.id, chosen]);
  const poll = async (signal: AbortSignal): Promise<Map<string, Error>> =>
    isPaused ? new Map() : poller.poll(sources.slice(0, MAX_SOURCES), signal);
  const { data: errors } = useLive(poll, [service.id, chosen], { everyMs: POLL_MS });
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
      {blocks.length === 0 && errors === undefined && <Loading />}
      {blocks.length === 0 && errors?.size === 0 && (
        <Empty title={list.search === "" ? "No output yet" : "No matching lines"} />
      )}
      {sources.length > MAX_SOURCES && (
        <p class="table-footer muted">
          Only the first {MAX_SOURCES} logs are merged. Choose an instance to read another one.
        </p>
      )}
    </Card>
  );
}

function sourcesOf({
  instances,
  lastFailure,
  unstable,
  releaseStep,
  rollout,
}: ServiceReport): LogSource[] {
  const running = instances.filter(
    ({ phase, hostState }) => (phase === "running" || phase === "ended") && hostState === undefined,
  );
  const failed =
    lastFailure?.host && (running.length === 0 || unstable?.restarting.includes(lastFailure.index))
      ? [lastFailure]
      : [];
  const sources = [...failed, ...running].map(({ taskId, index }) => ({
    taskId,
    index,
    name: `#${index}`,
  }));
  const showsStep = releaseStep?.host && (rollout !== undefined || instances.length === 0);
  return showsStep ? [{ taskId: releaseStep.taskId, index: 4, name: "step" }, ...sources] : sources;
}
