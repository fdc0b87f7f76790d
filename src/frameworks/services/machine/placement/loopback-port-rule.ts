/** Treats a loopback port as a resource of its host, which only one project can have at a time. */
import type { PlacementRule } from "../../../common/placement/rule.ts";
import type { App } from "../../definitions/app.ts";
import { parentOf } from "../../definitions/ids.ts";
import type { State } from "../state.ts";

/** The agent's relay refuses a conflict that this rule has missed. */
export function loopbackPortRule(state: State, { id, loopbackPorts = [] }: App, principal: string): PlacementRule {
  const wanted = new Set(loopbackPorts.map(endpointOf));
  return {
    obstacle(offer) {
      for (const { app, service } of state.instances.byAgent.get(offer.agentId?.value ?? "")) {
        const taken = app.loopbackPorts?.find((entry) => wanted.has(endpointOf(entry)));
        if (taken === undefined) continue;
        const isOwnProject = service.record.owner.principal === principal && parentOf(app.id) === parentOf(id);
        if (isOwnProject) continue;
        const subject = `its port ${taken.port} at localhost leads to another project; publish another port, or connect to the service by its name`;
        return { code: "placement", subject };
      }
      return undefined;
    },
    claim: () => ({}),
  };
}

/** The IPv6 address counts as 127.0.0.1, because `localhost` stands for both. */
function endpointOf({ address = "127.0.0.1", port }: NonNullable<App["loopbackPorts"]>[number]): string {
  return `${address.includes(":") ? "127.0.0.1" : address}:${port}`;
}
