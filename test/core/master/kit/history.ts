/** Reads the history of changes from a scenario's leader. */
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { actorOf } from "../../../../src/core/model/change-history.ts";
import type { Scenario } from "./scenario.ts";

/** A caller as a server passes it on. */
export function person(holder: string, principal: string, kind: Caller["kind"] = "framework"): Caller {
  return { principal, holder, kind, actor: actorOf({ principal, holder }, `id-of-${holder}`, "192.0.2.7") };
}

export const ADMIN = person("ann", "platform", "admin");

/** Resolves a call that takes several steps. Returns its answer, or its refusal. */
export function ask(s: Scenario, $case: string, value: object, caller: Caller = ADMIN) {
  const token = s.token();
  s.step({ kind: "operator", token, caller, request: { allowStale: false, call: { $case, value } } });
  s.settle();
  const output = s.output.findLast((each) => each.token === token);
  return output.response?.answer.value ?? output;
}

export const pageOf = (s: Scenario, query: object = {}, caller: Caller = ADMIN) => ask(s, "listChanges", { limit: 500, ...query }, caller);

/** Oldest first, as "action subject". */
export const actionsOf = (s: Scenario, query?: object, caller?: Caller): string[] =>
  pageOf(s, query, caller)
    .entries.map(({ action, subject }) => `${action} ${subject}`)
    .reverse();
