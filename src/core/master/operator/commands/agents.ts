/** Commands that deactivate, reactivate and remove agents. */
import { Call_Type as CallType } from "../../../../wire/gen/mesos/v1/master/master.ts";
import { findKey } from "../../../registry/lookup.ts";
import * as agents from "../../agents/sessions.ts";
import { requestReview } from "../../state/review-queue.ts";
import { confirmedStream } from "../../state/state.ts";
import { badRequest, type CommandEntry, done, refuse, unknownId } from "../command.ts";

export const markAgentGone: CommandEntry<"markAgentGone"> = {
  fromGrpc: ({ agentId }, tables) => ({ agentId: findKey(tables.agents, agentId) ?? agentId }),
  fromMesos: { [CallType.MARK_AGENT_GONE]: (call) => ({ agentId: call.markAgentGone?.agentId?.value ?? "" }) },
  permissions: () => [["markAgentGone"]],
  run(state, tx, { agentId }) {
    const row = state.tables.agents.get(agentId);
    if (row === undefined) return unknownId("agent", agentId, { code: 404, message: `Agent '${agentId}' not found` });
    if (row.standing?.$case === "goneAt") return done(`agent ${agentId} had already been marked as gone`);
    agents.markGone(state, tx, agentId);
    return done(`agent ${agentId} is marked as gone`);
  },
};

export const forgetDuplicates: CommandEntry<"forgetDuplicates"> = {
  fromGrpc: ({ agentId }, tables) => ({ agentId: findKey(tables.agents, agentId) ?? agentId }),
  permissions: () => [["markAgentGone"]],
  run(state, tx, { agentId }) {
    const row = state.tables.agents.get(agentId);
    if (row === undefined) return unknownId("agent", agentId);
    if (row.duplicates === undefined) return done(`agent ${agentId} has no duplicates`);
    tx.put({ table: "agents", id: agentId, record: { ...row, duplicates: undefined } });
    return done(`the duplicates of agent ${agentId} are no longer listed`);
  },
};

export const setAgentActive: CommandEntry<"setAgentActive"> = {
  fromGrpc: ({ agentId, active }, tables) => ({ agentId: findKey(tables.agents, agentId) ?? agentId, active }),
  fromMesos: {
    [CallType.DEACTIVATE_AGENT]: (call) => ({ agentId: call.deactivateAgent?.agentId?.value ?? "", active: false }),
    [CallType.REACTIVATE_AGENT]: (call) => ({ agentId: call.reactivateAgent?.agentId?.value ?? "", active: true }),
  },
  permissions({ agentId, active }, tables) {
    if (!active) return [["deactivateAgent"]];
    return [[tables.agents.get(agentId)?.drain === undefined ? "reactivateAgent" : "reactivateDrained"]];
  },
  run(state, tx, { agentId, active }) {
    const row = state.tables.agents.get(agentId);
    const mesosError = badRequest(active ? "Agent is not deactivated" : "Unknown agent");
    if (row === undefined) return unknownId("agent", agentId, mesosError);
    const condition = confirmedStream(state, agentId) === undefined ? " once it is connected, which it is not now" : "";
    const message = `agent ${agentId} ${active ? `is offered again${condition}` : "is no longer offered"}`;
    if (row.standing?.$case === "goneAt") return done(`agent ${agentId} has been marked as gone, so it is never offered again`, mesosError);
    if (active && !row.deactivated) return done(message, mesosError);
    if (active && row.drain?.drained === false) {
      const remedy = `wait until it is drained, or run: mesarch agent drain ${agentId} --cancel`;
      return refuse("conflict", `agent ${agentId} is still draining: ${remedy}`, badRequest("Agent is still in the DRAINING state"));
    }
    if (!active && row.drain?.endsWithPreemption === true) {
      tx.put({ table: "agents", id: agentId, record: { ...row, drain: { ...row.drain, endsWithPreemption: undefined } } });
    }
    agents.setActive(state, tx, agentId, active);
    if (row.drain !== undefined) requestReview(state, agentId, tx.now);
    return done(message);
  },
};
