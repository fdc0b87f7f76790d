import type { JSX } from "preact";
import { displayName } from "../../../core/model/task-name.ts";
import type { TaskView } from "../../../wire/gen/mesarch/v1/operator.ts";
import { NameLink } from "../../components/cells.tsx";
import { type Filter, PagedList } from "../../components/list.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { LIVE_TASK_STATES, TASK_STATES, TaskStateBadge } from "../../components/task-state.tsx";
import { Time } from "../../components/time.tsx";
import { type Json, query } from "../../data/client.ts";
import { amountsOf } from "../../data/resources.ts";
import { useList } from "../../data/use-list.ts";
import { usePaged } from "../../data/use-paged.ts";
import { formatAmount, formatEnum } from "../../format.ts";
import { links } from "../../links.ts";
import { KillTask } from "./kill-task.tsx";
import { workloadOf } from "./workload-of.ts";

type Task = Json<TaskView>;

const amountColumn = (header: string, name: string): Column<Task> => ({
  header,
  align: "right",
  cell: ({ record }) => formatAmount(name, amountsOf(record?.info?.resources ?? [])[name] ?? 0),
});

const columns: readonly Column<Task>[] = [
  {
    header: "Task",
    id: "name",
    cell: ({ record }) => (
      <NameLink
        href={links.task(record!.launchId)}
        name={displayName(record?.info)}
        id={record?.info?.taskId?.value ?? ""}
        showId
      />
    ),
  },
  { header: "State", id: "state", cell: ({ shownState }) => <TaskStateBadge state={shownState} /> },
  { header: "Belongs to", cell: (task) => <Parent task={task} /> },
  {
    header: "Agent",
    id: "host",
    cell: ({ record, agentHostname }) => (
      <NameLink href={links.agent(record!.agentId)} name={agentHostname} id={record!.agentId} />
    ),
  },
  amountColumn("CPU", "cpus"),
  amountColumn("Memory", "mem"),
  {
    header: "Started",
    id: "launched",
    cell: ({ record }) => <Time ms={record?.times?.runningMs ?? record?.times?.states[0]?.atMs} />,
  },
  {
    header: "Actions",
    hideHeader: true,
    align: "right",
    cell: (task) => <KillTask task={task} small />,
  },
];

/** A link to the task's service or job, or else to its framework. */
function Parent({ task }: { readonly task: Task }): JSX.Element {
  const { frameworkId } = task.record!;
  const { href = links.framework(frameworkId), title = task.frameworkName } =
    workloadOf(task) ?? {};
  return <NameLink href={href} name={title} id={frameworkId} />;
}

const stateFilter: Filter<Task> = {
  id: "state",
  label: "State",
  options: {
    "": "Active",
    all: "All",
    ...Object.fromEntries(
      Object.keys(TASK_STATES).map((name) => [name, formatEnum(name, "TASK_")]),
    ),
  },
};

interface TaskListProps {
  readonly frameworkId?: string;
  readonly agentId?: string;
}

/** The tasks of the cluster, of one framework or of one agent, newest first. */
export function TaskList({ frameworkId, agentId }: TaskListProps): JSX.Element {
  const list = useList();
  const { state = "", role = "" } = list.filters;
  const live = usePaged(list, ["task"], async (page, signal) => {
    const states = state === "" || state === "all" ? [] : [state];
    const finished = state !== "" && !LIVE_TASK_STATES.includes(state);
    const order = { ...page, descending: page.sort === "" || page.descending };
    const { tasks, next, scan } = await query(
      "listTasks",
      { frameworkId, agentId, finished, query: { ...order, states, role } },
      signal,
    );
    return { rows: tasks, next, scan };
  });
  const redundant =
    frameworkId !== undefined ? "Belongs to" : agentId !== undefined ? "Agent" : undefined;
  return (
    <PagedList
      label="tasks"
      list={list}
      live={live}
      columns={columns.filter(({ header }) => header !== redundant)}
      rowKey={({ record }) => record!.launchId}
      filters={
        role === ""
          ? [stateFilter]
          : [stateFilter, { id: "role", label: "Role", options: { [role]: role } }]
      }
      empty={
        <Empty icon="task" title="No active tasks">
          {redundant === undefined && (
            <p>
              Start one with <code>mesarch run -- sleep 60</code>
            </p>
          )}
          <p>
            <a href={`${location.pathname}?state=all`}>Show tasks that have ended</a>
          </p>
        </Empty>
      }
    />
  );
}

export function TasksPage(): JSX.Element {
  return (
    <Page title="Tasks" description="What runs on the cluster, and what ended recently.">
      <Card flush>
        <TaskList />
      </Card>
    </Page>
  );
}
