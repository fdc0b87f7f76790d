/** Messages between frameworks and executors: best effort both ways, as in Mesos. */
import { type Call_Message, Event_Type as EventType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { keepsOpenVolumes } from "../../authorization/delegation.ts";
import { limits } from "../../model/bounds/limits.ts";
import { INVENTORY_EXECUTOR } from "../../model/set-inventory.ts";
import { inSteps, ITEMS_AT_ONCE } from "../state/in-steps.ts";
import type { Input } from "../step/input.ts";
import { type Subscription, type MasterState, confirmedStream } from "../state/state.ts";
import { tell, wantAgent } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";

/** What a leader copies and sends in one step. */
const PART_BYTES = 512 * 1024;

/** MESSAGE: to an executor, if its agent is here. A long one goes in parts, a step for each (13.8). */
export function toExecutor(state: MasterState, tx: Tx, { frameworkId }: Subscription, call: Call_Message): void {
  const [agentId, executorId] = [call.agentId?.value ?? "", call.executorId?.value ?? ""];
  const session = confirmedStream(state, agentId)?.session;
  const { data = new Uint8Array() } = call;
  if (session === undefined) return wantAgent(state, tx, agentId);
  // It would end the agent's stream.
  if (data.length > limits.callBytes) return;
  const number = data.length > PART_BYTES ? (state.counters.message += 1) : undefined;
  const starts = Array.from({ length: Math.max(1, Math.ceil(data.length / PART_BYTES)) }, (_, at) => at * PART_BYTES);
  const principal = state.tables.frameworks.get(frameworkId)?.info?.principal ?? "";
  const openVolumes = keepsOpenVolumes(state.policy, principal) && { listsOpenVolumes: true };
  const caller = executorId === INVENTORY_EXECUTOR ? { principal, ...openVolumes } : {};
  const cost = number === undefined ? 1 : ITEMS_AT_ONCE;
  inSteps(
    state,
    tx,
    starts,
    (next, at) => {
      const agent = confirmedStream(state, agentId);
      if (agent?.session !== session) return;
      const part = number === undefined ? {} : { part: { number, goesOn: at + PART_BYTES < data.length } };
      tell(next, agent, {
        $case: "executorMessage",
        value: { frameworkId, executorId, data: data.subarray(at, at + PART_BYTES), ...part, ...caller },
      });
    },
    cost,
  );
}

/** From an executor, if its framework is here. */
export function fromExecutor(state: MasterState, tx: Tx, input: Extract<Input, { kind: "agentMessage" }>): void {
  const agentId = state.agents.open.get(input.session)?.agentId ?? "";
  const stream = state.subscriptions.byFramework.get(input.frameworkId);
  if (agentId === "" || confirmedStream(state, agentId)?.session !== input.session || stream === undefined) return;
  const message = { agentId: { value: agentId }, executorId: { value: input.executorId }, data: input.data };
  tx.send({ kind: "event", subscription: stream.id, event: { type: EventType.MESSAGE, message } });
}
