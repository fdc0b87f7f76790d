/** Predicts what the loss of some agents means for a service. */
import type { Constraint } from "../../../common/constraints.ts";
import { roleOf } from "../../definitions/app.ts";
import type { DrainImpact } from "../../drain-views.ts";
import { Counter } from "../indexes.ts";
import type { Instance } from "../instances/instance-state.ts";
import { currentVersion, isRemoving, runsOnEveryHost, type Service, type State } from "../state.ts";
import { countReady, DrainCapacity } from "./drain-capacity.ts";
import { valueAt } from "./placement.ts";

/** The requirements of a replacement. The framework knows no agent without an offer, so the client looks for room. */
export interface Replacement {
  readonly role: string;
  readonly amounts: Readonly<Record<"cpus" | "mem" | "disk" | "gpus", number>>;
  /** `spread` counts the remaining instances by their value of the constraint's field. */
  readonly constraints: readonly (Constraint & { readonly spread: readonly (readonly [string, number])[] })[];
}

export interface DetailedImpact extends DrainImpact {
  readonly replacement?: Replacement | undefined;
}

const CAUSES: Readonly<Record<DrainImpact["cause"], string>> = {
  volumes: "it can never move, because its volumes are there",
  constraint: "it can never move, because a constraint names the host",
  replicas: "its other replicas are not ready, or are being drained",
  rollout: "its instances cannot move until its new version works; correct that version, or roll it back",
  replacements: "it needs room and time to start replacements elsewhere",
};

export function servicesOn(state: State, agentId: string): string[] {
  return Array.from(state.instances.byAgent.get(agentId), ({ record }) => record.serviceId);
}

/** Returns undefined if the service keeps its minimum capacity. Takes time in proportion to its instances. */
export function drainImpact(state: State, id: string, agentIds: ReadonlySet<string>): DetailedImpact | undefined {
  const service = state.services.get(id);
  if (service === undefined || isRemoving(service) || runsOnEveryHost(service)) return undefined;
  const live = [...service.instances.values()].filter(({ record }) => record.launch !== undefined && record.stopReason === undefined);
  const affected = live.map(({ record }) => record.launch!).filter(({ agentId }) => agentIds.has(agentId));
  if (affected.length === 0) return undefined;
  const stays = ({ record: { launch } }: Instance): boolean => !agentIds.has(launch!.agentId) && !state.placement.vacatedAgents.has(launch!.agentId);
  const capacity = new DrainCapacity(service);
  const counts = { id, instances: service.record.indexes.length, minimum: capacity.minReady, remaining: countReady(service, stays) };
  if (affected.some((location) => capacity.isImmovable(location))) {
    return withMessage({ ...counts, minimum: Math.max(1, counts.minimum), cause: capacity.isStateful ? "volumes" : "constraint" });
  }
  if (counts.remaining >= counts.minimum) return undefined;
  if (capacity.isStateful) return withMessage({ ...counts, cause: "replicas" });
  const [proven] = service.record.proven;
  const isUnproven = proven !== undefined && proven !== currentVersion(service).runVersion;
  if (isUnproven && service.record.deployment?.phase === "rolling") return withMessage({ ...counts, cause: "rollout" });
  return withMessage({ ...counts, cause: "replacements", replacement: replacementOf(service, live.filter(stays)) });
}

function withMessage(impact: Omit<DetailedImpact, "message">): DetailedImpact {
  const { id, cause, instances, minimum, remaining } = impact;
  return { ...impact, message: `${id} would have ${remaining} of ${instances} ready, and needs ${minimum}: ${CAUSES[cause]}` };
}

function replacementOf(service: Service, remaining: readonly Instance[]): Replacement {
  const { app } = currentVersion(service);
  const { cpus, mem, disk, gpus } = app;
  const constraints = app.constraints.map((constraint) => {
    const spread = new Counter<string>();
    for (const { record } of remaining) {
      const value = valueAt(record.launch!, constraint.field);
      if (value !== undefined) spread.add(value, 1);
    }
    return { ...constraint, spread: [...spread] };
  });
  return { role: roleOf(app), amounts: { cpus, mem, disk, gpus }, constraints };
}
