/** Keeps a task off an agent that would drop it, because it holds one of the task's ports for another service (28.3). */
import { heldMessage } from "../../../../core/model/network/address-holds.ts";
import { type Offer, OfferPool, ResourceRequest } from "../../../../sdk/index.ts";
import type { PlacementRule } from "../../../common/placement/rule.ts";
import type { App } from "../../definitions/app.ts";
import { parentOf } from "../../definitions/ids.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import { serviceIdOfTask } from "../instances/task-ids.ts";
import type { VolumeRecord } from "../records.ts";
import type { State } from "../state.ts";
import { withReservedPorts } from "../volumes/peers.ts";

interface PortUser {
  readonly app: App;
  readonly principal: string;
  readonly volume?: VolumeRecord;
  /** No instance waits for the result. */
  readonly isTrial: boolean;
}

export function heldPortRule(state: State, user: PortUser): PlacementRule {
  return {
    obstacle(offer) {
      const port = heldPortIn(state, user, offer);
      if (port === undefined) return undefined;
      const service = state.services.get(user.app.id);
      if (service !== undefined && !user.isTrial) service.portHeldAt = state.now;
      return { code: "placement", subject: heldMessage(`its port ${port}`) };
    },
    // A preempted instance holds its ports briefly, and the claim must outlast that.
    claim: () => ({}),
  };
}

/** Applies the agent's exemptions (28.1). */
function heldPortIn(state: State, { app, principal, volume }: PortUser, offer: Offer): number | undefined {
  const holds = state.holds.byAgent.get(offer.agentId?.value ?? "");
  if (holds.size === 0 || app.ports.length === 0) return undefined;
  const named = wantedHostPorts(app);
  const held = [...holds].flatMap(({ taskId, owner, ports }) => {
    const serviceId = serviceIdOfTask(taskId);
    if (owner !== principal || parentOf(serviceId) !== parentOf(app.id)) return ports;
    return serviceId === app.id ? [] : ports.filter((port) => !named.includes(port));
  });
  if (held.length === 0) return undefined;
  const { fixed = [], free = [] } = Object.groupBy(wantedHostPorts(withReservedPorts(app, volume)), (port) => (port === 0 ? "free" : "fixed"));
  const found = new OfferPool(offer, 0, held).match(new ResourceRequest([], free));
  return [...fixed, ...(typeof found === "string" ? [] : found.ports)].find((port) => held.includes(port));
}
