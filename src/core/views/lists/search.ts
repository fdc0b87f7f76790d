/** Answers the list calls that have a `ListQuery`. The leader runs them in steps, and a standby in turns of its event loop. */
import type { ListQuery } from "../../../wire/gen/mesarch/v1/lists.ts";
import { denial } from "../../authorization/policy.ts";
import type { Tables } from "../../registry/tables.ts";
import type { LiveFacts } from "../live-facts.ts";
import type { Asker, OperatorAnswer, OperatorCall, Refusal } from "../queries.ts";
import { agentView, frameworkView, taskView } from "../records.ts";
import { viewFilterFor } from "../view-filter.ts";
import { withVisibleResources } from "../visible-resources.ts";
import { withPreemptible } from "./preemptible.ts";
import { scanList } from "./scan.ts";
import { agentSource, frameworkSource, taskSource } from "./sources.ts";

type ListCall = Extract<OperatorCall, { readonly $case: "listTasks" | "listAgents" | "listFrameworks" }> & {
  readonly value: { readonly query: ListQuery };
};

export function isSearch(call: OperatorCall | undefined): call is ListCall {
  return (call?.$case === "listTasks" || call?.$case === "listAgents" || call?.$case === "listFrameworks") && call.value.query !== undefined;
}

/** Yields before each row that it examines. `live` is the leader's state. */
export function* search(tables: Tables, call: ListCall, { policy, caller }: Asker, live?: LiveFacts): Generator<undefined, OperatorAnswer | Refusal> {
  const denied = denial(policy, caller, "viewCluster");
  if (denied !== undefined) return { refused: "refused", message: denied };
  const filter = viewFilterFor(tables, policy, caller);
  const { query } = call.value;
  switch (call.$case) {
    case "listTasks": {
      const page = yield* scanList(taskSource(tables, call.value, filter), query);
      if (!page.ok) return { refused: "invalid", message: page.error };
      const { rows, next, scan } = page.value;
      const tasks = rows.map(({ row, cursor }) => ({ ...taskView(tables, row.task.record(), row.isInHistory), cursor }));
      return { $case: "tasks", value: { tasks, truncated: next !== undefined, next, scan } };
    }
    case "listAgents": {
      const page = yield* scanList(agentSource(tables, filter, live), query);
      if (!page.ok) return { refused: "invalid", message: page.error };
      const { rows, next, scan } = page.value;
      const views = rows.map(({ id, row, cursor }) => ({ ...withVisibleResources(agentView(tables, id, row, live), filter), cursor }));
      const agents = call.value.withPreemptible === true ? yield* withPreemptible(tables, views, filter) : views;
      return { $case: "agents", value: { agents, next, scan } };
    }
    case "listFrameworks": {
      const page = yield* scanList(frameworkSource(tables, filter, live), query);
      if (!page.ok) return { refused: "invalid", message: page.error };
      const { rows, next, scan } = page.value;
      const frameworks = rows.map(({ id, row, cursor }) => ({ ...frameworkView(tables, id, row, live), cursor }));
      return { $case: "frameworks", value: { frameworks, next, scan } };
    }
  }
}
