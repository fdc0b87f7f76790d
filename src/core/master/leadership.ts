/** The leadership itself: how it begins, its own record, its clock, and what the store allows it to do. */
import { compareEpochs } from "../../util/base/epoch.ts";
import { sameContent } from "../../util/base/same-content.ts";
import { toSharedPolicy } from "../authorization/shared-policy.ts";
import { limits } from "../model/bounds/limits.ts";
import type { LeaderRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import * as allocation from "./offers/allocation.ts";
import { drop } from "./agents/disconnection.ts";
import * as lifetime from "./frameworks/lifetime.ts";
import { repeatAgentLists } from "./outbound/agent-events.ts";
import type { Input } from "./step/input.ts";
import * as liveness from "./agents/liveness.ts";
import * as maintenance from "./maintenance/review.ts";
import * as notices from "./outbound/operator-events.ts";
import { putMeta } from "./operator/credentials.ts";
import * as prune from "./upkeep/prune.ts";
import * as storeEncryption from "./stores/encryption.ts";
import * as storeDeletion from "./stores/deletion.ts";
import { type MasterState, clusterClock } from "./state/state.ts";
import type { Tx } from "./step/tx.ts";
import * as forgotten from "./tasks/forgotten.ts";
import * as updateResends from "./tasks/update-resends.ts";
import { closeForbiddenSubscriptions } from "./frameworks/permitted-roles.ts";
import * as claims from "./claims/upkeep.ts";

type Of<K extends Input["kind"]> = Extract<Input, { kind: K }>;

/** A leader writes at least this often. That stores the cluster clock (11.1), and shows after a power cut until when it served (5.6). */
const CLOCK_MS = 5_000;

/** At promotion. The tables are complete, so nothing is computed per task (5.1). */
export function begin(state: MasterState, now: number): void {
  allocation.begin(state);
  claims.begin(state, now);
  lifetime.begin(state, now);
  liveness.begin(state, now);
  maintenance.begin(state, now);
  prune.begin(state, now);
  storeDeletion.begin(state, now);
  storeEncryption.begin(state, now);
  state.deadlines.set("clock", now + CLOCK_MS);
}

/** 3.6: nothing new is begun. Offers that stand stay: what is accepted meanwhile is refused or waits. */
export function stalled(state: MasterState, tx: Tx, { on }: Of<"stalled">): void {
  state.stalled = on;
  state.listening.mute(on, tx.now);
  if (!on) allocation.request(state, tx.now);
}

/** 13.3; an empty reason ends it. */
export function nearlyFull(state: MasterState, _tx: Tx, { reason }: Of<"nearlyFull">): void {
  state.nearlyFull = reason;
}

export function compatibility(state: MasterState, tx: Tx, input: Of<"compatibility">): void {
  const couldSeal = state.compatibility.canSeal;
  state.compatibility = input.compatibility;
  if (input.compatibility.canSeal !== couldSeal) storeEncryption.begin(state, tx.now);
}

/** Changes the policy in place, so that long answers that are under way follow the new ACLs, too. */
export function acls(state: MasterState, tx: Tx, input: Of<"acls">): void {
  state.policy.acls = input.acls;
  closeForbiddenSubscriptions(state, tx);
  state.policy.taskPrivileges = input.taskPrivileges;
  state.policy.passwordGrants = input.passwordGrants;
  storePolicy(state, tx);
}

/** 3.5: what was pending has been undone, so the books are made anew and the offers that rested on them are void. */
export function readOnly(state: MasterState, tx: Tx, { on, reason }: Of<"readOnly">): void {
  state.readOnly = on ? reason || "etcd accepts no writes" : "";
  if (on) {
    recount(state, tx);
    repeatAgentLists(state, tx.now);
    return;
  }
  lifetime.catchUp(state, tx);
  maintenance.begin(state, tx.now);
  forgotten.applyDeferred(state, tx);
  updateResends.askForRefused(state, tx);
  allocation.request(state, tx.now);
}

/** Writes or completes this leadership's row (5.2); a ring, so the oldest is overwritten. */
export function record(state: MasterState, tx: Tx, input: Of<"leaderRecord">): void {
  if (state.readOnly !== "") return;
  const { tables, counters } = state;
  const own = ownRecord(state);
  const number = own?.number ?? (tables.newestLeader?.number ?? -1) + 1;
  counters.leader = number + 1;
  const written: LeaderRecord = {
    ...input.record,
    number,
    tasksCarried: own?.tasksCarried ?? (input.record.tasksCarried || tables.taskCount),
    agentsKnown: own?.agentsKnown ?? (input.record.agentsKnown || tables.agentsIn),
  };
  tx.put({ table: "leaders", id: slotOf(number), record: written });
  // A stall is no change of leader.
  if (own === undefined || own.stalls === written.stalls) notices.leader(state, tx, written);
  liveness.noteConfirmed(state, tx);
  storePolicy(state, tx);
}

/** Stores this leader's restrictions if the registry has others (1.11). */
function storePolicy(state: MasterState, tx: Tx): void {
  if (state.policy.isShared !== true || state.stalled || state.readOnly !== "") return;
  const policy = toSharedPolicy(state.policy);
  if (!sameContent(policy, state.tables.meta!.policy)) putMeta(state, tx, { policy });
}

/**
 * Deadline `clock`. The head of any batch carries the clock (11.1), so any write will do; the leader's own row says
 * nothing new and is small.
 */
export function clockDue(state: MasterState, tx: Tx): void {
  const age = 1000 * (clusterClock(state, tx.now) - (state.tables.head?.clusterClock ?? 0));
  const isDurable = age < CLOCK_MS;
  state.deadlines.set("clock", tx.now + (isDurable ? CLOCK_MS - age : CLOCK_MS));
  storePolicy(state, tx);
  const own = ownRecord(state);
  if (isDurable || state.stalled || state.readOnly !== "" || own === undefined) return;
  tx.put({ table: "leaders", id: slotOf(own.number), record: own });
}

/** An agent whose coming was undone comes again; of the others, what is used may be other than was thought. */
function recount(state: MasterState, tx: Tx): void {
  for (const [agentId, stream] of [...state.agents.confirmed]) {
    if (state.tables.agents.get(agentId)?.standing?.$case === "in") allocation.agentConfirmed(state, tx, agentId);
    else drop(state, tx, stream, "its return was undone");
  }
  liveness.begin(state, tx.now);
}

/** This leadership's row, also if a machine before this one wrote it (3.5). */
function ownRecord(state: MasterState): LeaderRecord | undefined {
  const { counters, tables, epoch } = state;
  if (counters.leader > 0) return tables.leaders.get(slotOf(counters.leader - 1));
  const newest = tables.newestLeader;
  return newest?.epoch !== undefined && compareEpochs(newest.epoch, epoch) === 0 ? newest : undefined;
}

function slotOf(number: number): string {
  return String(number % limits.leaderHistory);
}
