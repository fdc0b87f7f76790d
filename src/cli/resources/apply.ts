import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Offer_Operation, OperationState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Client } from "../client.ts";
import { type AgentResources, selectAgents } from "./agent-resources.ts";
import { operationStateName } from "./views.ts";
import { backoffMs } from "../../util/base/backoff.ts";

const FIRST_POLL_MS = 20;
const MAX_POLL_MS = 500;

/** Applies an operation, waits until the agent has carried it out, and returns the agent's resources after it. */
export async function applyAndWait({ operator, config, note }: Client, agent: AgentResources, operation: Offer_Operation): Promise<AgentResources> {
  let view = await operator.applyOperation(agent.id, operation);
  const deadline = performance.now() + config.timeout;
  for (let polls = 0; isOpen(view.state); polls += 1) {
    if (performance.now() > deadline) {
      throw new MesarchError("timed_out", `operation ${view.uuid} is committed, but ${agent.hostname} has not finished it yet`, {
        remedy: "It stays pending until the agent does. See: mesarch operation list",
      });
    }
    await delay(backoffMs(polls, FIRST_POLL_MS, MAX_POLL_MS), new AbortController().signal);
    view = (await operator.operations({ uuid: view.uuid }))[0] ?? view;
  }
  if (view.state !== OperationState.OPERATION_FINISHED) {
    throw new MesarchError("conflict", `operation ${view.uuid} ended as ${operationStateName(view.state)}: ${view.message}`);
  }
  if (view.message !== "") note(`warning: ${view.message}`);
  return selectAgents(await operator.agents(), agent.id)[0]!;
}

function isOpen(state: number): boolean {
  return state === OperationState.OPERATION_PENDING || state === OperationState.OPERATION_UNREACHABLE;
}
