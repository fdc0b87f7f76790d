/** Fetches only the part of a list that a command needs. An older master ignores the query and sends everything, so callers filter again. */
import { parseIssuedId } from "../core/model/ids.ts";
import type { OperatorClient, ReadOptions } from "../sdk/operator/operator.ts";
import type { ListQuery } from "../wire/gen/mesarch/v1/lists.ts";
import type { AgentView, FrameworkView, TaskView } from "../wire/gen/mesarch/v1/operator.ts";

export interface SearchOptions extends ReadOptions {
  /** The text is only the start of a name, and a few pages of results are enough. */
  readonly isPrefix?: boolean;
}

/** Each page has up to 200 rows, and examines up to 20,000. */
const PREFIX_PAGES = 5;
const MAX_FRAMEWORKS = 1_000;

/** The master searches for at most 8 words, in the first 256 characters of a name. */
export function queryFor(text: string, { isPrefix = false }: SearchOptions): Partial<ListQuery> {
  if (!isPrefix && parseIssuedId(text) !== undefined) return { id: text };
  return { search: (text.slice(0, 200).match(/[\w.-]+/g) ?? []).slice(0, 8).join(" ") };
}

async function collect<T>(pages: AsyncIterable<readonly T[]>, isEnough: (rows: number, pages: number) => boolean): Promise<T[]> {
  const rows: T[] = [];
  let count = 0;
  for await (const page of pages) if (isEnough(rows.push(...page), ++count)) break;
  return rows;
}

function matches<T>(pages: AsyncIterable<readonly T[]>, { isPrefix = false }: SearchOptions): Promise<T[]> {
  return collect(pages, (_, count) => isPrefix && count === PREFIX_PAGES);
}

/** Returns at least the agents whose id or host name begins with `text`. */
export function agentsMatching(operator: OperatorClient, text: string, options: SearchOptions): Promise<AgentView[]> {
  return matches(operator.searchAgents(queryFor(text, options), options), options);
}

export function frameworksMatching(operator: OperatorClient, text: string, options: SearchOptions): Promise<FrameworkView[]> {
  const states = options.isPrefix === true ? ["active", "disconnected"] : [];
  return matches(operator.searchFrameworks({ ...queryFor(text, options), states }, options), options);
}

/** Active tasks, newest first. */
export function tasksMatching(operator: OperatorClient, text: string, options: SearchOptions): Promise<TaskView[]> {
  return matches(operator.searchTasks({ ...queryFor(text, options), descending: true }, options), options);
}

/** The connected agents with the most tasks. */
export async function busiestAgents(
  operator: OperatorClient,
  limit: number,
  options: ReadOptions,
): Promise<{ agents: AgentView[]; truncated: boolean }> {
  const query = { states: ["active", "deactivated", "draining"], sort: "tasks", descending: true };
  const found = await collect(operator.searchAgents(query, options), (rows) => rows > limit);
  // A row whose number of tasks changes can appear on two pages.
  const agents = [...new Map(found.slice(0, limit).map((agent) => [agent.id, agent])).values()];
  return { agents: agents.filter(({ confirmed }) => confirmed), truncated: found.length > limit };
}

/** The frameworks that have tasks, those with the most first. */
export async function busiestFrameworks(operator: OperatorClient, options: ReadOptions): Promise<FrameworkView[]> {
  const query = { states: ["active", "disconnected"], sort: "tasks", descending: true };
  const found = await collect(operator.searchFrameworks(query, options), (rows) => rows >= MAX_FRAMEWORKS);
  return [...new Map(found.filter(({ tasks }) => tasks > 0).map((framework) => [framework.id, framework])).values()];
}
