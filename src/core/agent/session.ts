/**
 * Links to all masters and the session with the one that leads (8.2, 8.5, 12.1). Whatever is not said in the current
 * session, under the stored epoch, is not heard.
 */
import { type Epoch, NO_EPOCH, compareEpochs, epochText } from "../../util/base/epoch.ts";
import { RecentFrameworks } from "../model/recent-frameworks.ts";
import { INVENTORY_EXECUTOR } from "../model/set-inventory.ts";
import type { Confirm, ListWanted, MasterBatch, MasterMessage, Refusal } from "../../wire/gen/mesarch/v1/agents.ts";
import { Refusal_Kind as Kind } from "../../wire/gen/mesarch/v1/agents.ts";
import { endHold, repeatStatuses } from "./checks.ts";
import { deliverTasks, deliverFrameworkMessage } from "./executor/session.ts";
import type { LinkId } from "./input.ts";
import { reviewKnock, sendKnock } from "./knock.ts";
import { kill, launch, settle } from "./launches.ts";
import { endLeftovers, reportLeftovers } from "./leftovers.ts";
import { receiveOperation } from "./operations.ts";
import { reportPreemption } from "./preemption.ts";
import { epochId, greetingOf, isOlder, reportOf } from "./report.ts";
import { killAll } from "./runs.ts";
import { type AgentState, executorKey, type Leader } from "./state.ts";
import { acknowledgeAndReport, listSets } from "./copy-reports.ts";
import { sayHeads } from "./status-stream.ts";
import type { Step } from "./step.ts";

type Body = NonNullable<MasterMessage["body"]>;
/** What only the leader may say. Who the masters are is for the links. */
type Order = Exclude<Body, { $case: "standby" | "lead" | "masters" | "revocations" | "serviceDns" | "servicesInstances" | "hostAccess" | "linkPlan" | "renewCertificate" }>;
type Obey<C extends Order["$case"]> = (
  state: AgentState,
  step: Step,
  order: Extract<Order, { $case: C }>["value"],
  leader: Leader,
) => void;

const orders: { readonly [C in Order["$case"]]: Obey<C> } = {
  listWanted,
  confirm,
  refusal,
  launch,
  kill,
  acknowledge: acknowledgeAndReport,
  settle,
  endLeftovers,
  operation: receiveOperation,
  network: (_state, step, update, { link, session }) => step.output({ kind: "network", link, session, update }),
  ping: (state, step, { sequence }, leader) => {
    step.say(leader.link, leader.session, { $case: "pong", value: { sequence } });
    reportLeftovers(state, step, leader);
    reportPreemption(state, step);
  },
  resendUpdates: (state, step, { frameworkId }) => sayHeads(state, step, frameworkId),
  executorMessage: (state, step, message, leader) => {
    const isInventory = message.executorId === INVENTORY_EXECUTOR && !state.executors.has(executorKey(message.frameworkId, message.executorId));
    if (isInventory) listSets(step, message, leader);
    else if (!endHold(state, step, message)) deliverFrameworkMessage(state, step, message, leader);
  },
};

/** Before reporting again, whatever the leader says: it might answer the same at once. */
const LEAST_RETRY_MS = 100;

/** All that is heard between report and confirm: meanwhile the set of what is held cannot change (8.5). */
const BEFORE_CONFIRM: ReadonlySet<Order["$case"]> = new Set(["listWanted", "confirm", "refusal", "ping"]);

export function linkOpened(state: AgentState, step: Step, link: LinkId): void {
  state.links.set(link, 0);
  step.say(link, 0, { $case: "greeting", value: greetingOf(state) });
  if (state.isKnocking) sendKnock(state, step, link);
}

export function linkClosed(state: AgentState, step: Step, link: LinkId): void {
  state.links.delete(link);
  if (state.leader?.link !== link) return;
  dropLeader(state);
  reviewKnock(state, step);
}

export function fromMaster(state: AgentState, step: Step, link: LinkId, batch: MasterBatch): void {
  for (const { body } of batch.messages) {
    // A link closed a moment ago may still have words in the queue.
    if (body === undefined || !state.links.has(link)) continue;
    if (body.$case === "standby" || body.$case === "masters" || body.$case === "revocations" || body.$case === "renewCertificate") continue;
    if (body.$case === "serviceDns" || body.$case === "servicesInstances" || body.$case === "hostAccess" || body.$case === "linkPlan") continue;
    if (body.$case === "lead") lead(state, step, link, batch, body.value.pingTimeoutMs);
    else obey(state, step, link, batch, body);
  }
}

/** Time is up: for the leader to be heard, or for us to report to it again. */
export function pingDue(state: AgentState, step: Step): void {
  const { leader } = state;
  if (leader === undefined) return;
  const due = leader.heardAt + leader.pingTimeoutMs;
  if (due > step.now) return state.deadlines.set("ping", due);
  dropLeader(state);
  step.output({ kind: "closeLink", link: leader.link, reason: `nothing heard for ${leader.pingTimeoutMs} ms` });
  reviewKnock(state, step);
}

export function reportDue(state: AgentState, step: Step): void {
  if (state.leader !== undefined) report(state, step, state.leader);
}

function lead(state: AgentState, step: Step, link: LinkId, batch: MasterBatch, pingTimeoutMs: number): void {
  const epoch = epochOf(batch);
  const cluster = state.identity.clusterId;
  if (cluster !== "" && batch.clusterId !== cluster) {
    step.alarm(`cluster/${batch.clusterId}`, `the leader belongs to cluster ${batch.clusterId}, and this agent to cluster ${cluster}`);
    return refuse(state, step, link, batch, `this agent belongs to cluster ${cluster}`);
  }
  if (isOlder(epoch, state.epoch)) return refuse(state, step, link, batch, `obeys epoch ${epochText(state.epoch)}`);
  // From here on nothing said in the old session is heard, though it may be in the queue already.
  dropLeader(state);
  const storedBefore = state.epoch;
  if (isOlder(storedBefore, epoch)) step.storeEpoch(epoch);
  if (storedBefore.generation < epoch.generation) {
    state.confirmedOnce = false;
    repeatStatuses(state, step);
  }
  const leader: Leader = {
    link,
    session: batch.session,
    clusterId: batch.clusterId,
    storedBefore,
    pingTimeoutMs,
    heardAt: step.now,
    confirmed: false,
    term: undefined,
    messages: new Map(),
    wantsList: false,
    wantsInfos: false,
    frameworks: new RecentFrameworks(),
    waitingLaunches: new Map(),
  };
  state.leader = leader;
  if (pingTimeoutMs > 0) state.deadlines.set("ping", step.now + pingTimeoutMs);
  report(state, step, leader);
}

/** 12.1, and the epoch is compared when the word is acted on, not when it arrived. */
function obey(state: AgentState, step: Step, link: LinkId, batch: MasterBatch, order: Order): void {
  const epoch = epochOf(batch);
  if (isOlder(epoch, state.epoch)) return refuse(state, step, link, batch, `obeys epoch ${epochText(state.epoch)}`);
  const { leader } = state;
  if (leader?.link !== link || leader.session !== batch.session || compareEpochs(epoch, state.epoch) !== 0) return;
  leader.heardAt = step.now;
  // An agent with a failed disk may never be confirmed, and a kill does not change the set of tasks that it holds (8.23).
  const isKillDespiteDisk = state.isDiskFailed && order.$case === "kill" && state.tasks.has(order.value.launchId);
  if (!leader.confirmed && !BEFORE_CONFIRM.has(order.$case) && !isKillDespiteDisk) return;
  step.actOn(batch.mark);
  const handle = orders[order.$case] as Obey<typeof order.$case>;
  handle(state, step, order.value as never, leader);
}

/** Once in a session: its master may answer, and that answer is refused like the rest (12.4). */
function refuse(state: AgentState, step: Step, link: LinkId, batch: MasterBatch, reason: string): void {
  if (state.links.get(link) === batch.session) return;
  state.links.set(link, batch.session);
  step.say(link, batch.session, {
    $case: "epochRefused",
    value: { storedEpoch: epochId(state.epoch), reason, actedOn: state.actedOn },
  });
}

function report(state: AgentState, step: Step, leader: Leader): void {
  // The report omits them, so the leader may end their rows.
  leader.waitingLaunches.clear();
  reportLeftovers(state, step, leader);
  for (const body of reportOf(state, leader)) step.say(leader.link, leader.session, body);
}

function listWanted(state: AgentState, step: Step, { withInfos }: ListWanted, leader: Leader): void {
  leader.wantsList = true;
  leader.wantsInfos = withInfos;
  report(state, step, leader);
}

function confirm(state: AgentState, step: Step, { agentId, term }: Confirm, leader: Leader): void {
  const { identity } = state;
  if (identity.agentId !== "" && identity.agentId !== agentId) {
    return step.alarm("identity", `the leader took this agent for ${agentId}, but it is ${identity.agentId}; its requests are ignored`);
  }
  if (identity.agentId === "") {
    step.journal({ $case: "identity", value: { ...identity, agentId, clusterId: leader.clusterId } });
  }
  leader.confirmed = true;
  leader.term = term;
  state.confirmedOnce = true;
  state.hasDroppedMessage = false;
  if (state.isKnocking) reviewKnock(state, step);
  reportPreemption(state, step);
  sayHeads(state, step);
  for (const run of state.connections.values()) deliverTasks(state, step, run);
}

function refusal(state: AgentState, step: Step, { kind, reason, retryMs, isFinal, recordedStarts }: Refusal, leader: Leader): void {
  switch (kind) {
    case Kind.KIND_GONE:
      state.leaving = reason;
      return killAll(state, step);
    case Kind.KIND_DUPLICATE:
      return step.output({ kind: "leave", reason: "duplicate", message: reason, isFinal, recordedStarts });
    case Kind.KIND_LATER:
      return state.deadlines.set("report", step.now + Math.max(retryMs, LEAST_RETRY_MS));
    default:
      step.alarm(`refusal/${kind}`, `the leader refuses this agent, whose tasks keep running: ${reason}`);
      leader.confirmed = false;
      state.deadlines.set("report", step.now + Math.max(retryMs, state.settings.invalidRetryMs));
  }
}

function dropLeader(state: AgentState): void {
  state.leader = undefined;
  state.deadlines.clear("ping");
  state.deadlines.clear("report");
}

function epochOf(batch: MasterBatch): Epoch {
  return batch.epoch ?? NO_EPOCH;
}
