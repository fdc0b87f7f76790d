/** The part of `data accept` that ends the wait for silent hosts after a restore of etcd (21.7). */
import type { ChangeOptions } from "../../views.ts";
import { currentLineage } from "../instances/task-ids.ts";
import type { Service, State } from "../state.ts";
import { isWriter } from "../volumes/copies/copy-state.ts";
import { factsOf } from "../volumes/inventory/facts.ts";
import { requireInventory } from "../volumes/inventory/gate.ts";
import { acceptInventory } from "../volumes/inventory/apply.ts";
import type { Writer } from "../volumes/copies/set-records.ts";
import { updateSet } from "../volumes/copies/set-updates.ts";
import { isAgentAway, isVerified, rivalsOf } from "../volumes/copies/sets.ts";
import { giveUpOrphans } from "../volumes/copies/orphan-writers.ts";
import { acceptedDataOf, chooseWriter, waitReasonOf } from "../volumes/inventory/decision.ts";

export interface AcceptOptions extends Pick<ChangeOptions, "author"> {
  /** The operator's statement about the hosts that have not reported. */
  readonly isHostOff?: boolean | undefined;
}

/**
 * Returns whether the acceptance applies to the index. Without the statement that they are off, the index still waits for each host on
 * which its instance may be running.
 */
export function acceptWriter(state: State, service: Service, index: number, { author, isHostOff = false }: AcceptOptions): boolean {
  const writer = service.volumes.get(index);
  if (!isWriter(writer)) return false;
  if (isVerified(state, writer)) return isHostOff && giveUpRivals(state, writer);
  const facts = factsOf(state, writer);
  const choice = chooseWriter(facts);
  const reason = waitReasonOf(facts, choice);
  const isInProgress = reason === "lookup" || reason === "inProgress";
  if (!isHostOff && (isInProgress || choice.silent.length > 0)) {
    updateSet(state, writer, { acceptance: { givenIn: currentLineage(state), data: acceptedDataOf(facts, choice), author } });
    return true;
  }
  if (isInProgress) requireInventory(state, writer);
  acceptInventory(state, service, writer, facts, author);
  return true;
}

/** Returns whether the index was waiting for an instance on a host that is out of contact. */
function giveUpRivals(state: State, writer: Writer): boolean {
  const away = rivalsOf(state, writer).flatMap(({ record: { launch } }) => (isAgentAway(state, launch.agentId) ? [launch.agentId] : []));
  giveUpOrphans(state, writer, ({ agentId }) => away.includes(agentId));
  return away.length > 0;
}
