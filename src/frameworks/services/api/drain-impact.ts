/** Lists the services that would fall below their minimum capacity without some agents, as far as the caller may view them. */
import { type ApiRequest, type ApiResponse, MesarchError, systemClock } from "../../../sdk/index.ts";
import { pacer } from "../../common/machine-runner.ts";
import { json } from "../../common/routes.ts";
import type { DrainReport } from "../drain-views.ts";
import type { DetailedImpact } from "../machine/placement/drain-impact.ts";
import { type ApiContext, visibleServices } from "./access.ts";

const MAX_AGENTS = 200;

export async function drainImpactResponse(context: ApiContext, { user, query }: ApiRequest): Promise<ApiResponse> {
  const { queries } = context.services;
  const agentIds = new Set(query.getAll("agent"));
  if (agentIds.size === 0 || agentIds.size > MAX_AGENTS) {
    throw new MesarchError("invalid", `the query must name 1 to ${MAX_AGENTS} agents`, { remedy: "Add agent=ID for each of them." });
  }
  const pace = pacer(systemClock);
  const impacts = new Map<string, DetailedImpact>();
  for (const id of new Set([...agentIds].flatMap((agentId) => queries.servicesOn(agentId)))) {
    const impact = queries.drainImpact(id, agentIds);
    if (impact !== undefined) impacts.set(id, impact);
    await pace();
  }
  const visible = await visibleServices(context, user, [...impacts.keys()].sort());
  return json({ services: visible.map(({ id }) => impacts.get(id)!) } satisfies DrainReport);
}
