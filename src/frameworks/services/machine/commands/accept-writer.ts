/** The part of `data accept` that ends the wait for silent hosts after a restore of etcd (21.7). */
import { MesarchError } from "../../../../sdk/index.ts";
import type { ChangeOptions } from "../../views.ts";
import type { Service, State } from "../state.ts";
import { isWriter } from "../volumes/copies/copy-state.ts";
import { hostNames, isInProgress, requireInventory } from "../volumes/copies/gate.ts";
import { acceptInventory } from "../volumes/copies/restored-sets.ts";
import { isAgentAway, isVerified, rivalsOf } from "../volumes/copies/sets.ts";
import { giveUpOrphans } from "../volumes/copies/unrecorded-writers.ts";
import { chooseWriter } from "../volumes/copies/writer-choice.ts";

export interface AcceptOptions extends Pick<ChangeOptions, "author"> {
  /** The operator's statement about the hosts that have not reported. */
  readonly isHostOff?: boolean | undefined;
}

/** Returns whether the index was waiting for a host. */
export function acceptWriter(state: State, service: Service, index: number, { author, isHostOff }: AcceptOptions): boolean {
  const writer = service.volumes.get(index);
  if (!isWriter(writer)) return false;
  const requireStatement = (agentIds: readonly string[]): void => {
    if (agentIds.length === 0 || isHostOff === true) return;
    throw new MesarchError("conflict", `instance ${index} of ${writer.serviceId} may still be running on ${hostNames(state, agentIds)}`, {
      remedy: `Switch that host off, and add --host-is-off. mesarch service status ${writer.serviceId} names the data with which the instance then continues.`,
    });
  };
  if (isVerified(state, writer)) {
    const away = rivalsOf(state, writer).flatMap(({ record: { launch } }) => (isAgentAway(state, launch.agentId) ? [launch.agentId] : []));
    requireStatement(away);
    giveUpOrphans(state, writer, ({ agentId }) => away.includes(agentId));
    return away.length > 0;
  }
  const choice = chooseWriter(state, writer);
  if (isInProgress(state, choice)) requireInventory(state, writer);
  requireStatement(choice.silent);
  acceptInventory(state, service, writer, choice, author);
  return true;
}
