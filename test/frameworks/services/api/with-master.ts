/** The API of the services framework on a simulated cluster, whose master answers the requests of a trial placement. */
import { readSnapshot } from "../../../../src/frameworks/common/waiting/snapshot.ts";
import { apply } from "../../../../src/frameworks/services/machine/commands/apply.ts";
import { ListQuery } from "../../../../src/wire/gen/mesarch/v1/lists.ts";
import { updateQuotaRequest } from "../../../../src/sdk/operator/quota.ts";
import { SimulatedCluster } from "../driver.ts";
import { clientOf, FREE_NAMES } from "./in-process.ts";

export const SMALL = { resources: "cpus:2;mem:1024;disk:1024;ports:[31000-31009]" };

export function start(agents: readonly object[] = [SMALL]) {
  const cluster = new SimulatedCluster(agents);
  const query = ($case, value = {}) => cluster.scenario.operator({ $case, value }, { principal: "" }).response.answer.value;
  const source = {
    searchAgents: (given, _, extras) => [query("listAgents", { query: ListQuery.fromPartial(given), ...extras }).agents],
    roles: async () => query("listRoles").roles,
    quotas: async () => query("listQuotas").quotas,
    maintenance: { agents: async () => query("listAgentMaintenance", { agentId: "" }).agents },
  };
  const services = { queries: cluster.machine.queries, apply: async (all, options) => cluster.command((state) => apply(state, all, options)) };
  const names = FREE_NAMES;
  const snapshots = { read: () => readSnapshot(source), rolesWithQuota: async () => (await source.quotas()).map(({ role }) => role) };
  const call = clientOf({ services, names, cluster: snapshots, signal: new AbortController().signal });
  return {
    cluster,
    call,
    snapshots,
    deploy(fields: object, options?: object) {
      cluster.apply(fields, options);
      cluster.run(20_000);
    },
    dryRun: async (fields: object) =>
      (await call("PUT /mesarch/v1/services?dryRun=true&force=true", { id: "web", cmd: "serve", cpus: 0.1, mem: 32, ...fields })).warnings,
    view: (principal?: string) => call("GET /mesarch/v1/services/web", undefined, principal),
    setQuota: (role: string, quota: object) => cluster.operator("updateQuota", updateQuotaRequest(role, quota, false)),
  };
}
