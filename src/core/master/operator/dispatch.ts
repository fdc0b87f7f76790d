/** Handles the calls of the gRPC operator service: answers queries, and translates commands for the command table. */
import type { Tasks } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { RoleViews } from "../../../wire/gen/mesarch/v1/quota.ts";
import { denial } from "../../authorization/policy.ts";
import { listChanges } from "../../views/change-history.ts";
import { credentialPage } from "../../views/credentials.ts";
import { type Asker, type OperatorAnswer, type OperatorCall, type Refusal, read, searchTask, snapshotEvents } from "../../views/queries.ts";
import { isSearch, search } from "../../views/lists/search.ts";
import { runQuery } from "../../views/mesos/queries.ts";
import { fillRolesPage } from "../../views/quota.ts";
import { fillTasksPage } from "../../views/task-list.ts";
import { viewFilterFor } from "../../views/view-filter.ts";
import { afterwards, inSteps, withResult } from "../state/in-steps.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Input, Token } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { fromGrpc } from "./command-table.ts";
import { execute } from "./execute.ts";
import { explainOffers } from "./explain-offers.ts";

/** Rows told in one step, so that other inputs are not kept waiting. */
const SNAPSHOT_PAGE = 128;

export function call(state: MasterState, tx: Tx, input: Extract<Input, { kind: "operator" }>): void {
  const { token, request, caller } = input;
  const asked = request.call;
  if (isSearch(asked)) return respondInSteps(state, tx, token, search(state.tables, asked, { policy: state.policy, caller }, state));
  if (asked?.$case === "getTask") return respondInSteps(state, tx, token, searchTask(state.tables, asked.value.id, { policy: state.policy, caller }));
  if (asked?.$case === "listChanges")
    return respondInSteps(state, tx, token, listChanges(state.tables, asked.value, { policy: state.policy, caller }));
  if (asked?.$case === "explainOffers") return respondInSteps(state, tx, token, explainOffers(state, tx.now, asked.value, caller));
  if (asked?.$case === "listTasks" && denial(state.policy, caller, "viewCluster") === undefined) {
    const page: Tasks = { tasks: [], truncated: false };
    inSteps(state, tx, fillTasksPage(page, state.tables, asked.value, viewFilterFor(state.tables, state.policy, caller)), () => {});
    return afterwards(state, tx, (last) => respond(state, last, token, { $case: "tasks", value: page }));
  }
  if (asked?.$case === "listRoles") {
    const denied = denial(state.policy, caller, "viewCluster");
    if (denied !== undefined) return respond(state, tx, token, { refused: "refused", message: denied });
    const page: RoleViews = { roles: [] };
    const rows = runQuery(state.tables, state, { about: "roles" });
    inSteps(state, tx, fillRolesPage(state.tables, page, rows, asked.value.after ?? "", viewFilterFor(state.tables, state.policy, caller)), () => {});
    return afterwards(state, tx, (last) => respond(state, last, token, { $case: "roles", value: page }));
  }
  if (asked === undefined) return respond(state, tx, token, { refused: "invalid", message: "the request is empty" });
  const command = fromGrpc(asked, state.tables);
  if (command === undefined) return respond(state, tx, token, query(state, tx, asked, { policy: state.policy, caller }));
  execute(state, tx, command, { caller, traceparent: input.traceparent }, (last, outcome) => {
    if ("handOver" in outcome) last.send({ kind: "handOver", token });
    else respond(state, last, token, "answer" in outcome ? outcome.answer : outcome);
  });
}

/** Runs a query that yields between its rows, over as many steps as it needs. */
function respondInSteps(state: MasterState, tx: Tx, token: Token, work: Generator<undefined, OperatorAnswer | Refusal>): void {
  withResult(state, tx, work, (last, outcome) => respond(state, last, token, outcome));
}

function respond(state: MasterState, tx: Tx, token: Token, outcome: OperatorAnswer | Refusal): void {
  if ("refused" in outcome) {
    tx.send({ kind: "operatorRefusal", token, code: outcome.refused, message: outcome.message });
  } else {
    // The shell sets the revision: it alone knows at which one this becomes durable.
    const response = { epoch: { ...state.epoch }, revision: 0, stale: false, answer: outcome };
    tx.send({ kind: "operatorReply", token, response });
  }
}

/** In the order of the news: what was said of a row before is older, and what is said later newer. */
export function snapshotPage(state: MasterState, tx: Tx, { token, from, caller }: Extract<Input, { kind: "snapshotWanted" }>): void {
  const page =
    from === "end" ? { events: [], next: undefined } : snapshotEvents(state.tables, state, from, SNAPSHOT_PAGE, { policy: state.policy, caller });
  tx.send({ kind: "snapshot", token, ...page });
}

/** Each branch authorizes its query, as `read` does for the queries that standbys answer too. */
function query(state: MasterState, tx: Tx, asked: OperatorCall, asker: Asker): OperatorAnswer | Refusal {
  const { tables } = state;
  const { policy, caller } = asker;
  if (asked.$case === "listCredentials") {
    // This needs an authenticated caller even while the cluster admits others.
    const denied = denial(policy, { ...caller, kind: caller.kind ?? "anybody" }, "viewCredentials");
    if (denied !== undefined) return { refused: "refused", message: denied };
    return { $case: "credentials", value: credentialPage(tables, asked.value, wallClock(state, tx.now)) };
  }
  const known = read(tables, asked, asker, state);
  if (known !== undefined && "$case" in known && known.$case === "status") {
    return { $case: "status", value: { ...known.value, ledForMs: Math.max(0, Math.floor(wallClock(state, tx.now) - state.leadership.electedAtMs)) } };
  }
  return known ?? { refused: "refused", message: "no permission is defined for this call" };
}
