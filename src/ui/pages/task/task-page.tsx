/** One task: why it ended, its timeline and definition, and tabs that reach its agent through the master. */
import type { JSX } from "preact";
import { displayName } from "../../../core/model/task-name.ts";
import { type TaskDenials, TASKS_PATH } from "../../../core/model/browser/task-relay.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { Card, Page, Tabs, useTab } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { TASK_STATES, TaskStateBadge } from "../../components/task-state.tsx";
import { query, request } from "../../data/client.ts";
import { type Live, useLive } from "../../data/use-live.ts";
import { links } from "../../links.ts";
import { KillTask } from "../tasks/kill-task.tsx";
import { workloadOf } from "../tasks/workload-of.ts";
import { explainEnding } from "./ending.ts";
import { Files } from "./files.tsx";
import { Logs } from "./logs.tsx";
import { stateOf, Summary, type Task } from "./summary.tsx";
import { TaskTerminal } from "./terminal.tsx";
import { Usage, useUsage } from "./usage.tsx";
import "./task.css";

const TABS = {
  overview: "Overview",
  logs: "Logs",
  files: "Files",
  resources: "Resources",
  terminal: "Terminal",
} as const;

/** `id` is a launch id or a task id. */
export function TaskPage({ id }: { readonly id: string }): JSX.Element {
  const live = useLive(async (signal) => (await query("getTask", { id }, signal)).tasks[0]!, [id], {
    kinds: ["task", "agent"],
  });
  const { data: task } = live;
  const { launchId, info, status } = task?.record ?? {};
  const loadDenials = async (signal: AbortSignal): Promise<TaskDenials | undefined> =>
    launchId === undefined
      ? undefined
      : ((
          await request(`${TASKS_PATH}/${launchId}/access`, { signal })
        ).json() as Promise<TaskDenials>);
  const denials = useLive(loadDenials, [launchId], { everyMs: 30_000 }) as Live<TaskDenials>;
  const healthy = task?.finished === false ? status?.healthy : undefined;
  const badges = task && (
    <>
      <TaskStateBadge state={task.shownState} />
      {healthy !== undefined && (
        <Badge tone={healthy ? "good" : "bad"}>{healthy ? "Healthy" : "Unhealthy"}</Badge>
      )}
    </>
  );
  return (
    <Page
      title={displayName(info) || info?.taskId?.value || id}
      parent={(task && workloadOf(task)) ?? { title: "Tasks", href: links.tasks() }}
      badges={badges}
      actions={task && denials.data && denials.data.kill === undefined && <KillTask task={task} />}
    >
      <Loaded live={live}>
        {(found) => <Views key={launchId} task={found} denials={denials} />}
      </Loaded>
    </Page>
  );
}

function Views({
  task,
  denials,
}: {
  readonly task: Task;
  readonly denials: Live<TaskDenials>;
}): JSX.Element {
  const tab = useTab(TABS);
  const { launchId } = task.record!;
  const isRunning = [TASK_STATES.TASK_RUNNING.number, TASK_STATES.TASK_KILLING.number].some(
    (state) => state === task.shownState,
  );
  const usage = useUsage(
    launchId,
    isRunning && denials.data !== undefined && denials.data.usage === undefined,
  );
  const ifPermitted = (kind: keyof TaskDenials, view: JSX.Element): JSX.Element => (
    <Loaded live={denials}>
      {({ [kind]: reason }) => (reason === undefined ? view : <Forbidden reason={reason} />)}
    </Loaded>
  );
  return (
    <>
      <Outcome task={task} />
      <Tabs tabs={TABS} />
      {tab === "overview" && <Summary task={task} />}
      {tab === "logs" && ifPermitted("logs", <Logs launchId={launchId} hasEnded={task.finished} />)}
      {tab === "files" && ifPermitted("sandbox", <Files launchId={launchId} />)}
      {tab === "resources" && ifPermitted("usage", <Usage live={usage} />)}
      {/* It stays mounted, so that a look at the logs does not end the shell. */}
      <div hidden={tab !== "terminal"}>
        {ifPermitted(
          "terminal",
          <TaskTerminal launchId={launchId} isRunning={isRunning} isShown={tab === "terminal"} />,
        )}
      </div>
    </>
  );
}

function Outcome({
  task: { record, shownState, finished },
}: {
  readonly task: Task;
}): JSX.Element | null {
  const { status, launchId, agentId } = record!;
  const { name, tone } = stateOf(shownState);
  if (name === "TASK_UNREACHABLE") {
    return (
      <Notice tone="warn" title="Its agent has stopped responding">
        <p>
          The task may still be running. Its state is known again when{" "}
          <a href={links.agent(agentId)}>the agent</a> returns, or is marked as gone.
        </p>
      </Notice>
    );
  }
  if (!finished) return null;
  // A state that follows from the agent's row has no status of its own.
  const last = status?.state === shownState ? status : undefined;
  const { title, advice } = explainEnding(name, last);
  return (
    <section aria-label="Why it ended">
      <Notice tone={name === "TASK_FINISHED" ? "good" : tone} title={title}>
        {last?.message && <p class="status-message">{last.message}</p>}
        {advice !== undefined && (
          <p>
            {advice}{" "}
            {name === "TASK_FAILED" && (
              <a href={links.task(launchId, { tab: "logs", stream: "stderr" })}>Read stderr</a>
            )}
          </p>
        )}
      </Notice>
    </section>
  );
}

function Forbidden({ reason }: { readonly reason: string }): JSX.Element {
  return (
    <Card flush>
      <Empty icon="lock" tone="warn" title="You do not have permission for this">
        {reason.charAt(0).toUpperCase() + reason.slice(1)}.
      </Empty>
    </Card>
  );
}
