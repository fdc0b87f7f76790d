/** Operators' orders, and their questions to the leader. */
import { cleanText } from "../../../util/base/clean-text.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import * as agents from "../agents/sessions.ts";
import { denial } from "../../authorization/policy.ts";
import { viewFilterFor } from "../../views/view-filter.ts";
import { fillTasksPage } from "../../views/task-list.ts";
import { afterwards, inSteps } from "../state/in-steps.ts";
import * as lifetime from "../frameworks/lifetime.ts";
import type { Input, Token } from "../step/input.ts";
import { findKey, findTask } from "../../registry/lookup.ts";
import * as kill from "../tasks/kill.ts";
import { mayRun } from "../../registry/task-view.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import type { KillTask, Tasks } from "../../../wire/gen/mesarch/v1/operator.ts";
import { type Asker, type OperatorAnswer, type OperatorCall, type Refusal, EMPTY_ID, notFound, read, snapshotEvents } from "../../views/queries.ts";
import { commandDenial } from "./permission.ts";
import { explainOffers } from "./explain-offers.ts";
import { isWeight, setWeights, weightedRoleError } from "./weights.ts";
import * as credentials from "./credentials.ts";
import { credentialPage } from "../../views/credentials.ts";

/** Rows told in one step, so that other inputs are not kept waiting. */
const SNAPSHOT_PAGE = 128;

export function call(state: MasterState, tx: Tx, input: Extract<Input, { kind: "operator" }>): void {
  const { token, request, caller } = input;
  const asked = request.call;
  if (asked?.$case === "listTasks" && denial(state.policy, caller, "viewCluster") === undefined) {
    const page: Tasks = { tasks: [], truncated: false };
    inSteps(state, tx, fillTasksPage(page, state.tables, asked.value, viewFilterFor(state.tables, state.policy, caller)), () => {});
    return afterwards(state, tx, (last) => respond(state, last, token, { $case: "tasks", value: page }));
  }
  const outcome: OperatorAnswer | Refusal | undefined =
    asked === undefined
      ? { refused: "invalid", message: "the request is empty" }
      : answerTo(state, tx, asked, { policy: state.policy, caller }, input.traceparent);
  respond(state, tx, token, outcome);
}

function respond(state: MasterState, tx: Tx, token: Token, outcome: OperatorAnswer | Refusal | undefined): void {
  if (outcome === undefined) {
    tx.say({ kind: "handOver", token });
  } else if ("refused" in outcome) {
    tx.say({ kind: "operatorRefusal", token, code: outcome.refused, message: outcome.message });
  } else {
    // The shell sets the revision: it alone knows at which one this becomes durable.
    const response = { epoch: { ...state.epoch }, revision: 0, stale: false, answer: outcome };
    tx.say({ kind: "operatorReply", token, response });
  }
}

/** In the order of the news: what was said of a row before is older, and what is said later newer. */
export function snapshotPage(state: MasterState, tx: Tx, { token, from, caller }: Extract<Input, { kind: "snapshotWanted" }>): void {
  const page =
    from === "end" ? { events: [], next: undefined } : snapshotEvents(state.tables, state, from, SNAPSHOT_PAGE, { policy: state.policy, caller });
  tx.say({ kind: "snapshot", token, ...page });
}

/** Undefined: hand over. */
function answerTo(
  state: MasterState,
  tx: Tx,
  asked: OperatorCall,
  asker: Asker,
  traceparent: string | undefined,
): OperatorAnswer | Refusal | undefined {
  const denied = commandDenial(state.tables, asked, asker);
  if (denied !== undefined) return { refused: "refused", message: denied };
  const known = read(state.tables, asked, asker, state);
  if (known !== undefined && "$case" in known && known.$case === "status") {
    return { $case: "status", value: { ...known.value, ledForMs: Math.max(0, Math.floor(wallClock(state, tx.now) - state.leadership.electedAtMs)) } };
  }
  if (known !== undefined) return known;
  if (asked.$case === "explainOffers") return explainOffers(state, tx.now, asked.value) ?? unknown("framework", asked.value.frameworkId);
  if (asked.$case === "listCredentials") return { $case: "credentials", value: credentialPage(state.tables, asked.value, wallClock(state, tx.now)) };
  if (asked.$case === "stepDown") return undefined;
  return state.readOnly === "" ? order(state, tx, asked, traceparent) : { refused: "unavailable", message: state.readOnly };
}

function order(state: MasterState, tx: Tx, asked: OperatorCall, traceparent: string | undefined): OperatorAnswer | Refusal {
  switch (asked.$case) {
    case "killTask":
      return killTask(state, tx, asked.value, traceparent);
    case "teardownFramework": {
      const id = findKey(state.tables.frameworks, asked.value.frameworkId);
      if (id === undefined) return unknown("framework", asked.value.frameworkId);
      if (state.tables.frameworks.get(id)?.standing?.$case === "removedAt") {
        return done(`framework ${id} had already been removed`);
      }
      const stream = state.subscriptions.byFramework.get(id);
      lifetime.remove(state, tx, id);
      if (stream !== undefined) tx.say({ kind: "closeScheduler", subscription: stream.id });
      return done(`framework ${id} is removed; its tasks are being killed`);
    }
    case "markAgentGone": {
      const id = findKey(state.tables.agents, asked.value.agentId);
      if (id === undefined) return unknown("agent", asked.value.agentId);
      if (state.tables.agents.get(id)?.standing?.$case === "goneAt") return done(`agent ${id} had already been marked as gone`);
      agents.markGone(state, tx, id);
      return done(`agent ${id} is marked as gone`);
    }
    case "setAgentActive": {
      const id = findKey(state.tables.agents, asked.value.agentId);
      if (id === undefined) return unknown("agent", asked.value.agentId);
      agents.setActive(state, tx, id, asked.value.active);
      return done(`agent ${id} ${asked.value.active ? "is offered again" : "is no longer offered"}`);
    }
    case "setAuthorities": {
      const { authorities, before } = asked.value;
      tx.open();
      const meta = state.tables.meta!;
      // Neither a replacement nor a revocation that came between is taken back.
      if (!sameContent(meta.authorities, before)) return { refused: "refused", message: "another master has changed the authority meanwhile" };
      credentials.setAuthorities(state, tx, authorities);
      return done("the authority is changed");
    }
    case "revoke":
      return credentials.revoke(state, tx, asked.value);
    case "recordIssued":
      return credentials.recordIssued(state, tx, asked.value);
    case "setWeight":
      return weigh(state, tx, asked.value.role, asked.value.weight);
    default:
      return { refused: "invalid", message: `unknown command '${asked.$case}'` };
  }
}

function killTask(state: MasterState, tx: Tx, { id, graceMs }: KillTask, traceparent: string | undefined): OperatorAnswer | Refusal {
  const found = findTask(state.tables, id);
  if (found.kind !== "found") return notFound(found, id);
  const { record } = found;
  const name = `task ${record.info?.taskId?.value ?? record.launchId}`;
  if (found.finished || !mayRun(record)) return { refused: "refused", message: `${name} has already ended` };
  kill.mark(state, tx, record, graceMs, traceparent);
  return done(`${name} is being killed`);
}

function weigh(state: MasterState, tx: Tx, role: string, weight: number): OperatorAnswer | Refusal {
  const error = weightedRoleError(state, role);
  if (error !== undefined) return { refused: "invalid", message: error };
  if (!isWeight(weight)) return { refused: "invalid", message: `the weight must be greater than 0, not ${weight}` };
  setWeights(state, tx, [{ role, weight }]);
  return done(`role ${role} has weight ${weight}`);
}

function done(message: string): OperatorAnswer {
  return { $case: "done", value: { message } };
}

function unknown(what: string, id: string): Refusal {
  if (cleanText(id) === "") return { refused: "invalid", message: EMPTY_ID };
  return { refused: "notFound", message: `'${id}' matches no ${what}, or more than one` };
}
