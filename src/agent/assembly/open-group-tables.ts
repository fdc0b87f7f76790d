/** Connects the containers that have stable addresses to the tables of the services framework. */
import type { GroupTables } from "../../core/interfaces/group-tables.ts";
import type { Forwarder } from "../names/forwarder.ts";
import { HostGroupTables } from "../names/group-tables.ts";
import type { Assembly } from "./assembly.ts";

export async function openGroupTables({ paths, scope, clock, log, agent, services }: Assembly, forwarder: Forwarder): Promise<GroupTables> {
  const tables = await HostGroupTables.open({
    directory: paths.networks,
    forwarder,
    api: services,
    agentId: agent.agentId,
    clock,
    onUnreachable: (error) => {
      log.warn("cannot follow the stable addresses of services; containers keep the last ones", { error });
      forwarder.setTablesProblem({ message: (error as Error).message });
    },
    onRecovered: () => forwarder.setTablesProblem(undefined),
    onError: (error, runId) => log.warn("cannot update the stable addresses in a container", { error, runId }),
  });
  scope.run((signal) => tables.follow(signal));
  return tables;
}
