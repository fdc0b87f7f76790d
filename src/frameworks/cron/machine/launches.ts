/** Hands queued runs to the task tracker. */
import { forOwner, MesarchError } from "../../../sdk/index.ts";
import { afterWaiting, withLastChoice } from "../../common/placement/last-choice.ts";
import { forClaim, forOffers } from "../../common/placement/rule.ts";
import type { ServiceAccess } from "../../common/service-access.ts";
import { briefReason } from "../../common/waiting/brief-reason.ts";
import { accessRequestOf, epsilonMsOf, roleOf } from "../jobs/job.ts";
import { hostPortsOf, resourcesOf, taskInfoOf } from "../jobs/task-info.ts";
import { rulesOf } from "./placement.ts";
import { endAttempt, holdReason, reviewRun, withdraw } from "./runs.ts";
import { type ActiveRun, type Job, type Lookup, principalOf, type State } from "./state.ts";

/** A launch uses secrets that were read at most this long ago. */
const LOOKUP_VALID_MS = 30_000;
const LOOKUP_RETRY_MS = 2_000;

/** The parts of a task's id. After a restore, that is all that is known about a run that began since the backup. */
export interface TaskOrigin {
  readonly name: string;
  readonly dueAt: number;
  readonly attempt: number;
  readonly uid: string;
  readonly generation: number;
}

/** Offers or withdraws one run. Returns whether there was one. */
export function advanceQueue(state: State): boolean {
  const { queue, now } = state;
  const next = queue.next(now.monotonic);
  const key = next ?? queue.stalled(now.monotonic);
  if (key === undefined) return false;
  const active = state.runs.get(key)!;
  if (next !== undefined) offer(state, active);
  else {
    active.lastWaitReason = briefReason(state.tracker, key)?.message ?? active.lastWaitReason;
    withdraw(state, active);
    queue.add(key, principalOf(active.job), "stalled");
  }
  return true;
}

/** An offer must not launch a run whose epsilon has passed while its timer is still pending, or whose parent has become busy. */
export function reviewOffered(state: State): void {
  for (const key of state.queue.offeredKeys()) reviewRun(state, state.runs.get(key)!);
}

/** Continues a run with the response of the services framework. The run waits out an outage, but a missing secret fails the attempt. */
export function finishLookup(state: State, lookup: Lookup, result: ServiceAccess | MesarchError): void {
  const active = state.runs.get(lookup.key);
  if (active?.lookup !== lookup) return;
  active.lookupProblem = undefined;
  if (!(result instanceof MesarchError)) return requestOffer(state, active, result);
  if (result.code === "invalid") return endAttempt(state, active, { outcome: "failed", message: result.message }, "retry");
  withdraw(state, active);
  active.lookupProblem = `it needs the services framework for its secrets or names: ${result.message}`;
  active.readyAt = state.now.monotonic + LOOKUP_RETRY_MS;
  reviewRun(state, active);
}

export function parseTaskId(taskId: string): TaskOrigin | undefined {
  const parts = taskId.split(".");
  const [dueAt, attempt, suffix] = parts.splice(-3);
  const [uid, unique] = suffix?.split("_") ?? [];
  if (uid === undefined || unique === undefined) return undefined;
  return { name: parts.join(".").replaceAll("+", " "), dueAt: Number(dueAt), attempt: Number(attempt), uid, generation: parseInt(unique, 36) };
}

function taskIdOf(state: State, { name, definition }: Job, dueAt: number, attempt: number): string {
  return `${name.replaceAll(" ", "+")}.${dueAt}.${attempt}.${definition.uid}_${state.uniqueId()}`;
}

function offer(state: State, active: ActiveRun): void {
  if (holdReason(state, active) !== undefined) return withdraw(state, active);
  const request = accessRequestOf(active.job.definition.spec, principalOf(active.job));
  if (request === undefined) {
    active.lookupProblem = undefined;
    return requestOffer(state, active, undefined);
  }
  // The run keeps its place among the offered ones, so the limits of the queue also bound the lookups.
  active.lookup = { key: active.key, request, expiresAt: state.now.monotonic + LOOKUP_VALID_MS };
  active.lookupProblem ??= "it is waiting for its secrets or names from the services framework";
  state.lookups.push(active.lookup);
}

function requestOffer(state: State, active: ActiveRun, access: ServiceAccess | undefined): void {
  const { key, job, run } = active;
  const { spec } = job.definition;
  const owner = run.owner?.principal === principalOf(job) ? run.owner : job.definition.owner;
  const role = roleOf(spec);
  const rules = rulesOf(state, spec, () => state.now.wall);
  active.isLastChoiceDue ??= afterWaiting(() => state.now.monotonic, epsilonMsOf(spec));
  state.calls.push(...state.roles.need(role, () => rolesInUse(state)));
  state.tracker.add({
    key,
    owner: owner.principal,
    role,
    resources: resourcesOf(spec),
    priority: spec.priority,
    ports: hostPortsOf(spec),
    placement: withLastChoice(forOffers(rules), active.isLastChoiceDue),
    claim: () => forClaim(rules, owner.principal),
    // The machine relaunches, because the run must pass its deadline and the queue again.
    relaunch: "never",
    build: ({ offer: { hostname = "" }, ports }) => {
      active.isLastChoiceDue = undefined;
      const taskId = taskIdOf(state, job, run.dueAt, run.attempt);
      return forOwner(taskInfoOf(spec, { ...run, taskId, host: hostname, hostPorts: ports, access }), owner);
    },
  });
}

function rolesInUse({ queue, runs }: State): Set<string> {
  return new Set(queue.offeredKeys().map((key) => roleOf(runs.get(key)!.job.definition.spec)));
}
