/** The leader's legacy state endpoints. Responses are written a few rows at a time, because they can be very large (Mesos 14.1). */
import type { DaemonFacts } from "../../daemon-calls.ts";
import type { ListOf, Question, Row, TaskCounts } from "../../master/mesos-operator.ts";
import { ifPermitted } from "../../permission.ts";
import { stateName } from "../../../core/model/task-state.ts";
import type { Response_GetFrameworks_Framework as Framework } from "../../../wire/gen/mesos/v1/master/master.ts";
import { type FrameworkID, type Offer, TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { double, quote } from "../../../wire/json/index.ts";
import { flags } from "../endpoints/daemon-routes.ts";
import type { Exchange } from "../exchange.ts";
import type { MasterServices } from "../master-server.ts";
import { agentMembers, frameworkMembers, frameworkTrailingMembers, frameworkSummary, fullAgent, role } from "./cluster.ts";
import { sendJsonStream, type Members, object } from "./json.ts";
import * as write from "./messages.ts";

type Services = Pick<MasterServices, "mesosOperator">;
type Rows = AsyncIterable<readonly Row[]>;

export async function state(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const { facts } = mesosOperator;
  const visibleFacts = mesosOperator.factsFor(exchange.caller);
  const rows = await mesosOperator.rows({ about: "tasksByFramework", withAgents: true }, exchange.caller);
  const { masterInfo: info, startTime = 0, electedTime = 0 } = facts.master();
  const metrics = new Map(facts.metrics().map(({ name, value = 0 }) => [name, String(value)]));
  const pid = quote(info?.pid ?? "");
  const hostname = quote(info?.hostname ?? "");
  const head: Members = [
    ...write.version(facts.version),
    ["start_time", double(startTime)],
    ["elected_time", double(electedTime)],
    ["id", quote(info?.id ?? "")],
    ["pid", pid],
    ["hostname", hostname],
    ["capabilities", '["AGENT_UPDATE","AGENT_DRAINING","QUOTA_V2"]'],
    ["activated_slaves", metrics.get("master/slaves_active")],
    ["deactivated_slaves", metrics.get("master/slaves_inactive")],
    ["unreachable_slaves", metrics.get("master/slaves_unreachable")],
    ["domain", write.domain(info?.domain)],
    ["leader", pid],
    [
      "leader_info",
      object([
        ["id", quote(info?.id ?? "")],
        ["pid", pid],
        ["port", String(info?.port ?? 5050)],
        ["hostname", hostname],
        ["domain", write.domain(info?.domain)],
      ]),
    ],
    ["cluster", ifPermitted(() => flag(visibleFacts, "cluster"))],
    ["external_log_file", ifPermitted(() => flag(visibleFacts, "external_log_file"))],
    ["flags", ifPermitted(() => flags(visibleFacts))],
  ];
  async function* parts(): AsyncGenerator<string, void> {
    yield `${object(head).slice(0, -1)},`;
    yield* withTasks(rows, true);
    yield ',"orphan_tasks":[],"unregistered_frameworks":[]}';
  }
  await sendJsonStream(exchange, parts());
}

export async function frameworks(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const frameworkId = exchange.target.query.get("framework_id") ?? undefined;
  const rows = await mesosOperator.rows({ about: "tasksByFramework", frameworkId }, exchange.caller);
  async function* parts(): AsyncGenerator<string, void> {
    yield "{";
    yield* withTasks(rows);
    yield ',"unregistered_frameworks":[]}';
  }
  await sendJsonStream(exchange, parts());
}

export async function agents(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const wanted = exchange.target.query.get("slave_id");
  const rows = await mesosOperator.rows({ about: "agents" }, exchange.caller);
  const one: TextOf<"agents"> = (agent) => (wanted === null || agent.agentInfo?.id?.value === wanted ? fullAgent(agent) : "");
  await sendJsonStream(exchange, within('{"slaves":[', listed(rows, "agents", one), '],"recovered_slaves":[]}'));
}

/** The default limit, as in Mesos. */
const DEFAULT_TASK_LIMIT = 100;

export async function tasks(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const { query } = exchange.target;
  const tasksQuery: Question = {
    about: "launches",
    frameworkId: query.get("framework_id") ?? undefined,
    taskId: query.get("task_id") ?? undefined,
    isOldestFirst: query.get("order") === "asc",
    offset: numberIn(query, "offset", 0),
    limit: numberIn(query, "limit", DEFAULT_TASK_LIMIT),
  };
  const rows = await mesosOperator.rows(tasksQuery, exchange.caller);
  async function* all(): AsyncGenerator<string, void> {
    let separator = "";
    for await (const part of rows) {
      for (const row of part) {
        if (row.list !== "tasks" && row.list !== "unreachableTasks" && row.list !== "completedTasks") continue;
        yield separator + write.task(row.value);
        separator = ",";
      }
    }
  }
  await sendJsonStream(exchange, within('{"tasks":[', all(), "]}"));
}

/** A negative value means no limit. A value that is not a number is treated as absent. */
function numberIn(query: URLSearchParams, name: string, fallback: number): number {
  const text = query.get(name)?.trim() ?? "";
  if (/^-\d+$/.test(text)) return Number.MAX_SAFE_INTEGER;
  return /^\d{1,15}$/.test(text) ? Number(text) : fallback;
}

export async function roles(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const rows = await mesosOperator.rows({ about: "roles" }, exchange.caller);
  await sendJsonStream(exchange, within('{"roles":[', listed(rows, "roles", role), "]}"));
}

export async function weights(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const rows = await mesosOperator.rows({ about: "weights" }, exchange.caller);
  const one: TextOf<"weights"> = ({ role: name = "", weight = 1 }) =>
    object([
      ["role", quote(name)],
      ["weight", double(weight)],
    ]);
  await sendJsonStream(exchange, within("[", listed(rows, "weights", one), "]"));
}

/** `/state-summary`: agents and frameworks, with their task counts by state and the ids that link them. */
export async function summary(exchange: Exchange, { mesosOperator }: Services): Promise<void> {
  const queryRows = (query: Question): Promise<Rows> => mesosOperator.rows(query, exchange.caller);
  const counts: TaskCounts[] = [];
  for await (const part of await queryRows({ about: "taskCounts" })) for (const row of part) if (row.list === "taskCounts") counts.push(row.value);
  const byAgent = Map.groupBy(counts, ({ agentId }) => agentId);
  const byFramework = Map.groupBy(counts, ({ frameworkId }) => frameworkId);
  const { facts } = mesosOperator;
  const head = object([
    ["hostname", quote(facts.master().masterInfo?.hostname ?? "")],
    ["cluster", flag(facts, "cluster")],
  ]);
  async function* parts(): AsyncGenerator<string, void> {
    yield `${head.slice(0, -1)},"slaves":[`;
    yield* listed(await queryRows({ about: "agents" }), "agents", (agent) => {
      const own = byAgent.get(agent.agentInfo?.id?.value ?? "") ?? [];
      return object([...agentMembers(agent), ...stateCounts(own), ["framework_ids", ids(own, "frameworkId")]]);
    });
    yield '],"frameworks":[';
    yield* listed(await queryRows({ about: "frameworks" }), "frameworks", (framework) => {
      const own = byFramework.get(framework.frameworkInfo?.id?.value ?? "") ?? [];
      return object([...frameworkSummary(framework), ...stateCounts(own), ["slave_ids", ids(own, "agentId")]]);
    });
    yield "]}";
  }
  await sendJsonStream(exchange, parts());
}

/** Returns a flag's value as JSON, or undefined if the flag is not set. */
function flag({ flags: all }: Pick<DaemonFacts, "flags">, wanted: string): string | undefined {
  return write.optional(all.find(({ name }) => name === wanted)?.value, quote);
}

/** The task states that Mesos counts in `/state-summary`. */
const COUNTED = [
  TaskState.TASK_STAGING,
  TaskState.TASK_STARTING,
  TaskState.TASK_RUNNING,
  TaskState.TASK_KILLING,
  TaskState.TASK_FINISHED,
  TaskState.TASK_KILLED,
  TaskState.TASK_FAILED,
  TaskState.TASK_LOST,
  TaskState.TASK_ERROR,
  TaskState.TASK_UNREACHABLE,
];

function stateCounts(counts: readonly TaskCounts[]): Members {
  return COUNTED.map((each) => [stateName(each), String(counts.reduce((sum, { states }) => sum + (states.get(each) ?? 0), 0))]);
}

function ids(counts: readonly TaskCounts[], name: "frameworkId" | "agentId"): string {
  return `[${counts.map((each) => quote(each[name])).join(",")}]`;
}

type TextOf<L extends keyof ListOf> = (value: ListOf[L]) => string;

/** Yields the rows of one list, separated by commas. Rows for which `text` returns "" are skipped. */
async function* listed<L extends keyof ListOf>(rows: Rows, list: L, text: TextOf<L>): AsyncGenerator<string, void> {
  let separator = "";
  for await (const part of rows) {
    let out = "";
    for (const row of part) {
      const one = row.list === list ? text(row.value as ListOf[L]) : "";
      if (one === "") continue;
      out += separator + one;
      separator = ",";
    }
    yield out;
  }
}

async function* within(before: string, parts: AsyncIterable<string>, after: string): AsyncGenerator<string, void> {
  yield before;
  yield* parts;
  yield after;
}

/** The task lists of a framework, in the order in which their rows arrive. */
const TASK_LISTS = { tasks: 0, unreachableTasks: 1, completedTasks: 2 } as const;
const TASK_NAMES = ["tasks", "unreachable_tasks", "completed_tasks"] as const;

/**
 * Yields `"frameworks":[…],"completed_frameworks":[…]`. The task and executor rows that follow a framework's row are nested in it.
 * If `hasAgents` is set, the agents come first, as `"slaves":[…],"recovered_slaves":[]`.
 */
async function* withTasks(rows: Rows, hasAgents = false): AsyncGenerator<string, void> {
  const agents = new Set<string | undefined>();
  // An agent that registered meanwhile is not in the list. Omit its offers, because the Mesos web UI looks up the agent of each offer.
  const isShown = ({ agentId }: Offer): boolean => !hasAgents || agents.has(agentId?.value);
  let isBegun = false;
  let isCompleted = false;
  let separator = "";
  let open: { readonly framework: Framework; readonly executors: ListOf["executors"][]; list: number; separator: string } | undefined;
  // A caller may see a task but not its framework, such as an instance of its own service. As in Mesos, the task is then omitted.
  const isOfOpen = (id: FrameworkID | undefined): boolean => open !== undefined && id?.value === open.framework.frameworkInfo?.id?.value;
  const goTo = (list: number): string => {
    let out = "";
    for (; open!.list < list; open!.separator = "") out += `],"${TASK_NAMES[(open!.list += 1)]}":[`;
    return out;
  };
  const close = (): string => {
    if (open === undefined) return "";
    const out = `${goTo(TASK_NAMES.length - 1)}],${object(frameworkTrailingMembers(open.framework, open.executors)).slice(1)}`;
    open = undefined;
    return out;
  };
  const begin = (): string => {
    if (isBegun) return "";
    [isBegun, separator] = [true, ""];
    return `${hasAgents ? '],"recovered_slaves":[],' : ""}"frameworks":[`;
  };
  const complete = (): string => {
    if (isCompleted) return "";
    [isCompleted, separator] = [true, ""];
    return '],"completed_frameworks":[';
  };
  if (hasAgents) yield '"slaves":[';
  for await (const part of rows) {
    let out = "";
    for (const row of part) {
      if (row.list === "agents") {
        agents.add(row.value.agentInfo?.id?.value);
        out += separator + object(agentMembers(row.value));
        separator = ",";
      } else if (row.list === "frameworks" || row.list === "completedFrameworks") {
        out += begin() + close();
        if (row.list === "completedFrameworks") out += complete();
        out += `${separator}${object(frameworkMembers(row.value)).slice(0, -1)},"${TASK_NAMES[0]}":[`;
        open = { framework: { ...row.value, offers: row.value.offers.filter(isShown) }, executors: [], list: 0, separator: "" };
        separator = ",";
      } else if (row.list === "executors") {
        if (isOfOpen(row.value.executorInfo?.frameworkId)) open!.executors.push(row.value);
      } else if (row.list === "tasks" || row.list === "unreachableTasks" || row.list === "completedTasks") {
        if (!isOfOpen(row.value.frameworkId)) continue;
        out += `${goTo(TASK_LISTS[row.list])}${open!.separator}${write.task(row.value)}`;
        open!.separator = ",";
      }
    }
    yield out;
  }
  yield `${begin()}${close()}${complete()}]`;
}
