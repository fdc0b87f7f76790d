/** Executes commands of the Mesos operator API, with Mesos' status codes and messages. The response waits until they are durable (Mesos 12). */
import { type Call, Call_Type as CallType } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { WeightInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import * as agents from "../agents/sessions.ts";
import * as lifetime from "../frameworks/lifetime.ts";
import { afterwards } from "../state/in-steps.ts";
import type { Input } from "../step/input.ts";
import type { MasterState } from "../state/state.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";
import { mesosCommandDenial } from "./permission.ts";
import { isWeight, setWeights, weightedRoleError } from "./weights.ts";

const DONE: Answer = { code: 200, message: "" };

export function call(state: MasterState, tx: Tx, { token, caller, call: command }: Extract<Input, { kind: "mesosOrder" }>): void {
  const denied = mesosCommandDenial(state.tables, command, { policy: state.policy, caller });
  const { code, message } =
    denied !== undefined
      ? { code: 403, message: denied }
      : state.readOnly === ""
        ? execute(state, tx, command)
        : { code: 503, message: state.readOnly };
  // Respond after the remaining steps of a long command.
  afterwards(state, tx, (last) => last.say({ kind: "mesosAnswer", token, code, message }));
}

function execute(state: MasterState, tx: Tx, command: Call): Answer {
  switch (command.type) {
    case CallType.TEARDOWN:
      return teardown(state, tx, command.teardown?.frameworkId?.value ?? "");
    case CallType.MARK_AGENT_GONE: {
      const id = command.markAgentGone?.agentId?.value ?? "";
      return agents.markGone(state, tx, id) ? DONE : { code: 404, message: `Agent '${id}' not found` };
    }
    case CallType.DEACTIVATE_AGENT:
      return setActive(state, tx, command.deactivateAgent?.agentId?.value ?? "", false);
    case CallType.REACTIVATE_AGENT:
      return setActive(state, tx, command.reactivateAgent?.agentId?.value ?? "", true);
    case CallType.UPDATE_WEIGHTS:
      return updateWeights(state, tx, command.updateWeights?.weightInfos ?? []);
    default:
      return { code: 501, message: "" };
  }
}

function teardown(state: MasterState, tx: Tx, id: string): Answer {
  const standing = state.tables.frameworks.get(id)?.standing?.$case;
  if (standing === undefined || standing === "removedAt") return { code: 400, message: "No framework found with specified ID" };
  const stream = state.subscriptions.byFramework.get(id);
  lifetime.remove(state, tx, id);
  if (stream !== undefined) tx.say({ kind: "closeScheduler", subscription: stream.id });
  return DONE;
}

function setActive(state: MasterState, tx: Tx, id: string, active: boolean): Answer {
  const row = state.tables.agents.get(id);
  const exists = row !== undefined && row.standing?.$case !== "goneAt";
  if (active && (!exists || !row.deactivated)) return { code: 400, message: "Agent is not deactivated" };
  if (!exists) return { code: 400, message: "Unknown agent" };
  agents.setActive(state, tx, id, active);
  return DONE;
}

/** Updates all weights, or none if one is invalid. */
function updateWeights(state: MasterState, tx: Tx, infos: readonly WeightInfo[]): Answer {
  const weights = infos.map(({ role = "", weight = 0 }) => ({ role: role.trim(), weight }));
  const problem = "Failed to validate update weights request JSON";
  for (const { role, weight } of weights) {
    const invalid = weightedRoleError(state, role);
    if (invalid !== undefined) return { code: 400, message: `${problem}: Invalid role '${role.slice(0, 255)}': ${invalid}` };
    if (!isWeight(weight)) return { code: 400, message: `${problem} for role '${role}': Invalid weight '${weight}': Weights must be positive` };
  }
  setWeights(state, tx, weights);
  return DONE;
}
