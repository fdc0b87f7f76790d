/** Treats a loopback port as a resource of its host, which only one project can have at a time. */
import type { PlacementRule } from "../../../common/placement/rule.ts";
import type { App } from "../../definitions/app.ts";
import { parentOf } from "../../definitions/ids.ts";
import type { State } from "../state.ts";

/** The addresses are ignored, because `localhost` stands for several. The agent's relay refuses a conflict that this rule has missed. */
export function loopbackPortRule(state: State, { id, loopbackPorts = [] }: App, principal: string): PlacementRule {
  const wanted = new Set(loopbackPorts.map(({ port }) => port));
  return {
    obstacle(offer) {
      for (const { app, service } of state.instances.byAgent.get(offer.agentId?.value ?? "")) {
        const taken = app.loopbackPorts?.find(({ port }) => wanted.has(port));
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
