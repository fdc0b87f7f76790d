/** Separates the user's framework from the harness's in a history. Only the latter record their calls, and only their tasks are witnesses. */
import { Evidence } from "../../checkers/evidence.ts";
import type { HistoryEvent, RowChange } from "../../history/event.ts";

export function userFrameworkIds(evidence: Evidence): string[] {
  const own = new Set(evidence.calls("subscribe").map(({ value }) => value.framework));
  return [...evidence.registry.frameworks.keys()].filter((id) => !own.has(id));
}

/** Returns the time of each new leader's first write, from the first subscription of these frameworks on. */
export function failoverTimes({ registry }: Evidence, ids: readonly string[]): number[] {
  const subscribedAt = Math.min(...ids.map((id) => registry.frameworks.get(id)![0]!.commit.t));
  return Array.from(Map.groupBy(registry.commits, ({ epoch }) => epoch).values(), ([first]) => first!.t).filter((t) => t > subscribedAt);
}

/** Returns the history without the user's frameworks and their tasks, for the checkers that need every call and every witness. */
export function withoutUserFramework(events: readonly HistoryEvent[]): HistoryEvent[] {
  const evidence = new Evidence(events);
  const ids = userFrameworkIds(evidence);
  const launches = new Set<string>();
  const tasks = new Set<string>();
  for (const row of evidence.registry.commits.flatMap(({ value }) => value.rows)) {
    const record = row.table === "task" ? row.task : row.table === "executor" ? row.executor : undefined;
    if (record === undefined || !ids.includes(record.framework)) continue;
    launches.add(row.id);
    if ("task" in record) tasks.add(record.task);
  }
  const isUsers = ({ table, id }: RowChange): boolean =>
    table === "history" ? ids.some((each) => id.startsWith(`${each}/`)) : launches.has(id) || (table === "framework" && ids.includes(id));
  return events.flatMap((event): HistoryEvent[] => {
    if (event.op === "commit") return [{ ...event, value: { ...event.value, rows: event.value.rows.filter((row) => !isUsers(row)) } }];
    if (event.op === "read") {
      const shown = Object.entries(event.value.tasks).filter(([task]) => !tasks.has(task));
      return [{ ...event, value: { ...event.value, tasks: Object.fromEntries(shown) } }];
    }
    if (event.op === "news") return launches.has(event.value.id) || ids.includes(event.value.id) ? [] : [event];
    return "launch" in event.value && launches.has(event.value.launch) ? [] : [event];
  });
}
