/** Explains which agents are offered to a framework, and why the others are not. Only the leader's allocator has this information. */
import { rolesOf } from "../../model/framework-info.ts";
import type { ExplainOffers, OfferCount, OfferExplanation, OfferExplanations } from "../../../wire/gen/mesarch/v1/operator.ts";
import { drainStateOf, unavailabilityOf } from "../../registry/agent-maintenance.ts";
import type { Explanation } from "../../allocator/settings.ts";
import { denial } from "../../authorization/policy.ts";
import type { Caller } from "../../model/access/caller.ts";
import { MAX_EXAMINED } from "../../views/lists/scan.ts";
import { frameworkTarget, type ViewFilter, viewFilterFor } from "../../views/view-filter.ts";
import { findKey } from "../../registry/lookup.ts";
import type { OperatorAnswer, Refusal } from "../../views/queries.ts";
import { MAX_NAME_LENGTH } from "../offers/offers.ts";
import { ITEMS_AT_ONCE } from "../state/in-steps.ts";
import type { MasterState, Offer } from "../state/state.ts";
import { unknownId } from "./command.ts";

/** Explanations per response: a few milliseconds of work (13.9). A page always covers at least one agent. */
const PAGE = 250;
const EXAMPLES_PER_REASON = 3;

/** A summary yields for each explanation, so that the caller can end its step. */
export function* explainOffers(
  state: MasterState,
  now: number,
  request: ExplainOffers,
  caller: Caller,
): Generator<undefined, OperatorAnswer | Refusal> {
  const { tables, policy } = state;
  const frameworkId = findKey(tables.frameworks, request.frameworkId);
  const denied = denial(policy, caller, "viewFramework", frameworkTarget(tables, frameworkId));
  if (denied !== undefined) return { refused: "refused", message: denied };
  if (frameworkId === undefined) return unknownId("framework", request.frameworkId);
  const filter = viewFilterFor(tables, policy, caller);
  const roles = rolesOf(tables.frameworks.get(frameworkId)?.info);
  const pageAfter = (id: string): string[] => tables.agents.idsAfter(id, Math.ceil(PAGE / Math.max(1, roles.length)));
  const explain = (agentId: string): OfferExplanation[] => explainAgent(state, now, { frameworkId, roles, filter }, agentId);
  if (request.summary === true) return { $case: "offerExplanations", value: yield* summarize(request.after ?? "", pageAfter, explain, roles.length) };
  const ids = pageAfter(request.after ?? "");
  return { $case: "offerExplanations", value: { explanations: ids.flatMap(explain), next: ids.at(-1) } };
}

function* summarize(
  after: string,
  pageAfter: (id: string) => string[],
  explain: (agentId: string) => OfferExplanation[],
  roles: number,
): Generator<undefined, OfferExplanations> {
  const counts = new Map<string, OfferCount>();
  const explanations: OfferExplanation[] = [];
  let last: string | undefined = after;
  for (let examined = 0; last !== undefined && examined < MAX_EXAMINED;) {
    const ids = pageAfter(last);
    last = ids.at(-1);
    examined += ids.length * Math.max(1, roles);
    for (const explanation of ids.flatMap(explain)) {
      const { role, reason } = explanation;
      const count = counts.get(`${reason} ${role}`) ?? { role, reason, agents: 0 };
      counts.set(`${reason} ${role}`, count);
      if (count.agents++ < EXAMPLES_PER_REASON && explanations.length < PAGE) explanations.push(explanation);
    }
    // One page is the work of one step.
    for (let spent = 0; spent < ITEMS_AT_ONCE && last !== undefined; spent += 1) yield;
  }
  return { explanations, next: last, summary: { counts: [...counts.values()] } };
}

interface Subject {
  readonly frameworkId: string;
  readonly roles: readonly string[];
  readonly filter: ViewFilter;
}

function explainAgent(state: MasterState, now: number, { frameworkId, roles, filter }: Subject, agentId: string): OfferExplanation[] {
  const record = state.tables.agents.get(agentId)!;
  const isDown = record.standing?.$case !== "goneAt" && state.tables.maintenance.schedule.isDown(record);
  if (record.standing?.$case !== "in" && !isDown) return [];
  const unavailability = unavailabilityOf(state.tables, record);
  const condition = state.hosts.faults.has(agentId) ? "faulty" : state.hosts.silences.has(agentId) ? "silent" : undefined;
  const withheld = isDown ? "machineDown" : (drainStateOf(record) ?? condition);
  const offers = [...(state.offersByAgent.get(agentId) ?? [])].flatMap((id) => state.offers.get(id) ?? []);
  const offered = new Set(offers.filter((offer) => offer.frameworkId === frameworkId).map(({ role }) => role));
  return roles.map((role) => {
    const why = state.allocator.explain(frameworkId, role, agentId);
    const forMs = why.reason === "filtered" ? Math.max(0, Math.ceil(why.until - now)) : undefined;
    const reason = offered.has(role) ? "offered" : (withheld ?? why.reason);
    return {
      agentId,
      hostname: record.info?.hostname ?? "",
      role,
      reason,
      ...(reason === why.reason && causeOf(why, filter)),
      ...(reason === "offeredToOthers" && holderOf(state, offers, role, filter)),
      ...(unavailability && { unavailability }),
      forMs: reason === "filtered" ? forMs : undefined,
    };
  });
}

/** Names the framework with the oldest offer that the role could use, if the caller may see that framework. */
function holderOf({ tables }: MasterState, offers: readonly Offer[], role: string, filter: ViewFilter): Pick<OfferExplanation, "cause"> {
  const id = offers.find(({ resources }) => !resources.usableBy(role).isEmpty)?.frameworkId;
  if (id === undefined || !filter.framework(id)) return {};
  return { cause: { roles: [], name: tables.frameworks.get(id)?.info?.name?.slice(0, MAX_NAME_LENGTH) || id } };
}

/** Names the quota, the reservations or the capability that withhold an offer. Roles that the caller may not see are omitted. */
function causeOf(why: Explanation, filter: ViewFilter): Pick<OfferExplanation, "cause"> {
  if (why.reason === "quotaLimit" || why.reason === "quotaHeadroom")
    return { cause: { roles: filter.role(why.role) ? [why.role] : [], name: why.name } };
  if (why.reason === "reserved") return { cause: { roles: why.roles.filter((role) => filter.role(role)), name: "" } };
  return why.reason === "capability" ? { cause: { roles: [], name: why.capability } } : {};
}
