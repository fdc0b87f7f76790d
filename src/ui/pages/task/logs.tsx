/** A task's output, live. */
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { Badge, Notice, type Tone } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Empty, Failure, Loading } from "../../components/states.tsx";
import { type List, useList } from "../../data/use-list.ts";
import { links } from "../../links.ts";
import { followLog, type LogState } from "./follow-log.ts";
import { spansOf } from "./log-colours.ts";
import { type LogBlock, LogText, matchingBlocks } from "./log-text.ts";

type Stream = "stdout" | "stderr";

const RENDER_MS = 100;
/** The view follows new output while it is scrolled at most this many pixels from the end. */
const END_SLACK = 24;

const BADGES: Readonly<Record<LogState["kind"] | "paused", readonly [Tone, string]>> = {
  connecting: ["neutral", "Connecting"],
  live: ["good", "Live"],
  paused: ["neutral", "Paused"],
  retrying: ["warn", "Reconnecting"],
  ended: ["neutral", "Complete"],
  failed: ["bad", "Unavailable"],
};

export function Logs({
  launchId,
  hasEnded,
}: {
  readonly launchId: string;
  readonly hasEnded: boolean;
}): JSX.Element {
  const list = useList();
  const stream: Stream = list.filters["stream"] === "stderr" ? "stderr" : "stdout";
  const [isPaused, setPaused] = useState(false);
  const { text, state } = useLog(launchId, stream, hasEnded, isPaused);
  const [tone, title] = BADGES[isPaused && state.kind !== "ended" ? "paused" : state.kind];
  const blocks = matchingBlocks(text.blocks, list.search);
  return (
    <Card flush>
      <div class="table-toolbar row">
        <select
          aria-label="Stream"
          value={stream}
          onChange={(event) => list.update({ stream: event.currentTarget.value })}
        >
          <option value="stdout">stdout</option>
          <option value="stderr">stderr</option>
        </select>
        <LineFilter list={list} />
        <span class="row toolbar-end">
          <span role="status">
            <Badge tone={tone}>{title}</Badge>
          </span>
          {state.kind !== "ended" && state.kind !== "failed" && (
            <button type="button" class="button" onClick={() => setPaused(!isPaused)}>
              {isPaused ? "Resume" : "Pause"}
            </button>
          )}
        </span>
      </div>
      {state.kind === "retrying" && (
        <div class="card-body">
          <Notice tone="warn" title="The log continues when the agent can be reached">
            {state.error.message}
          </Notice>
        </div>
      )}
      {state.kind === "failed" && <Failure error={state.error} />}
      {state.kind === "connecting" && <Loading />}
      {blocks.length > 0 && <LogView key={stream} label={stream} blocks={blocks} />}
      {blocks.length === 0 && (state.kind === "live" || state.kind === "ended") && (
        <Empty
          title={
            text.blocks.length > 0
              ? "No matching lines"
              : `Nothing on ${stream}${state.kind === "live" ? " yet" : ""}`
          }
        />
      )}
      {text.isTruncated && (
        <p class="table-footer muted">
          Only the end is shown.{" "}
          <a href={links.task(launchId, { tab: "files", file: stream })}>Open the file {stream}</a>{" "}
          for earlier output.
        </p>
      )}
    </Card>
  );
}

/** The stream is closed while the tab is hidden, because all tabs share six connections to a master. */
function useLog(
  launchId: string,
  stream: Stream,
  hasEnded: boolean,
  isPaused: boolean,
): { readonly text: LogText; readonly state: LogState } {
  const log = useMemo(
    () => ({ text: new LogText(), state: { kind: "connecting" } as LogState }),
    [launchId, stream],
  );
  const [, render] = useState({});
  const ended = useRef(hasEnded);
  ended.current = hasEnded;
  useEffect(() => {
    let [following, timer] = [
      new AbortController(),
      undefined as ReturnType<typeof setTimeout> | undefined,
    ];
    const onChange = (state: LogState): void => {
      log.state = state;
      timer ??= setTimeout(() => ((timer = undefined), render({})), RENDER_MS);
    };
    const restart = (): void => {
      following.abort();
      following = new AbortController();
      if (isPaused || document.hidden || log.state.kind === "ended") return;
      void followLog({
        launchId,
        stream,
        text: log.text,
        hasTaskEnded: () => ended.current,
        onChange,
        signal: following.signal,
      });
    };
    document.addEventListener("visibilitychange", restart);
    restart();
    return () => {
      document.removeEventListener("visibilitychange", restart);
      following.abort();
    };
  }, [log, isPaused]);
  return log;
}

export function LineFilter({ list }: { readonly list: List }): JSX.Element {
  return (
    <input
      type="search"
      aria-label="Filter lines"
      placeholder="Filter lines"
      value={list.search}
      onInput={(event) => list.update({ q: event.currentTarget.value })}
    />
  );
}

function ColouredText({ text }: { readonly text: string }): JSX.Element {
  return useMemo(
    () => (
      <>
        {spansOf(text).map((span) =>
          span.classes === "" ? span.text : <span class={span.classes}>{span.text}</span>,
        )}
      </>
    ),
    [text],
  );
}

export function LogView({
  label,
  blocks,
}: {
  readonly label: string;
  readonly blocks: readonly LogBlock[];
}): JSX.Element {
  const view = useRef<HTMLDivElement>(null);
  // Measured before the new blocks are in the document.
  const wasAtEnd =
    view.current === null ||
    view.current.scrollHeight - view.current.scrollTop - view.current.clientHeight <= END_SLACK;
  useLayoutEffect(() => void (wasAtEnd && view.current?.scrollTo(0, view.current.scrollHeight)));
  return (
    <div
      ref={view}
      class="text-view mono"
      role="log"
      aria-live="off"
      aria-label={label}
      tabIndex={0}
    >
      {blocks.map(({ id, text, isNote }) => (
        <div key={id} class={isNote ? "log-note" : undefined}>
          <ColouredText text={text} />
        </div>
      ))}
    </div>
  );
}
