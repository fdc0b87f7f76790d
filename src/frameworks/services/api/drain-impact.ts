/** Lists the services that would fall below their minimum capacity without some agents, as far as the caller may view them. */
import { type ApiRequest, type ApiResponse, MesarchError, systemClock, type User } from "../../../sdk/index.ts";
import { pacer } from "../../common/machine-runner.ts";
import { json } from "../../common/routes.ts";
import { inTurns } from "../../common/turns.ts";
import { describeFor } from "../../common/waiting/describe.ts";
import { type Outcome, Trial } from "../../common/waiting/trial.ts";
import type { DrainImpact, DrainReport } from "../drain-views.ts";
import { type ApiContext, maySeeAll, visibleServices } from "./access.ts";

const MAX_AGENTS = 200;
/** The CLI of 0.3.0 looks for room itself, and warns unless it finds room for the `replacement`. This one fits on any agent. */
const FITS_ANYWHERE = { replacement: { role: "*", amounts: {}, constraints: [] } };

export async function drainImpactResponse(context: ApiContext, { user, query }: ApiRequest): Promise<ApiResponse> {
  const { queries } = context.services;
  const agentIds = new Set(query.getAll("agent"));
  if (agentIds.size === 0 || agentIds.size > MAX_AGENTS) {
    throw new MesarchError("invalid", `the query must name 1 to ${MAX_AGENTS} agents`, { remedy: "Add agent=ID for each of them." });
  }
  const pace = pacer(systemClock);
  const impacts = new Map<string, DrainImpact>();
  for (const id of new Set([...agentIds].flatMap((agentId) => queries.servicesOn(agentId)))) {
    const impact = queries.drainImpact(id, agentIds);
    if (impact !== undefined) impacts.set(id, impact);
    await pace();
  }
  const visible = await visibleServices(context, user, [...impacts.keys()].sort());
  const shown = visible.map(({ id }) => impacts.get(id)!);
  const trial = shown.some(({ cause }) => cause === "replacements") ? await trialWithout(context, agentIds) : undefined;
  const services: DrainImpact[] = [];
  // The services share the trial, so each has only the room that the earlier ones have left.
  for (const impact of shown) {
    const { id, cause, minimum, remaining } = impact;
    const steps = cause === "replacements" ? trial && queries.tryReplacements(trial, id, agentIds, minimum - remaining) : undefined;
    services.push(steps === undefined ? impact : await withRoom(user, impact, await inTurns(steps)));
  }
  // An orphan may have no service, or another owner than the service with its id.
  const orphaned = queries.orphanImpacts(agentIds);
  if (orphaned.length > 0 && (await maySeeAll(user))) for (const impact of orphaned) services.push(impact);
  return json({ services } satisfies DrainReport);
}

async function trialWithout({ cluster }: ApiContext, drained: ReadonlySet<string>): Promise<Trial | undefined> {
  const snapshot = await cluster?.read();
  if (snapshot === undefined) return undefined;
  return new Trial({ ...snapshot, agents: snapshot.agents.map((agent) => (drained.has(agent.id) ? { ...agent, outage: "maintenance" } : agent)) });
}

async function withRoom(user: User, impact: DrainImpact, outcome: Outcome): Promise<DrainImpact> {
  if (outcome === "unknown") return impact;
  if (outcome === "fits") return { ...impact, hasRoom: true, ...FITS_ANYWHERE };
  const { message } = await describeFor(user, outcome);
  return { ...impact, hasRoom: false, message: `${impact.message}, but they would wait: ${message}` };
}
