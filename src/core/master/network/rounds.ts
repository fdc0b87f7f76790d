/**
 * Keeps agents up to date with the cluster network (19.4). Each change starts a round over the confirmed agents, in short turns.
 * The first visit of a session requests the agent's claim. Later visits assign its subnet, and send the routes that have changed.
 */
import type { NetworkRecord } from "../../../wire/gen/mesarch/v1/network.ts";
import { parseRange, SUBNET_SIZE } from "../../model/network/cluster-network.ts";
import { tell } from "../outbound/to-agent.ts";
import { hasConfirmationBacklog } from "../state/confirmation-backlog.ts";
import type { NetworkSession } from "../state/network.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { adoptedFrom, settingsUpdate } from "./protection.ts";
import { assign, freeSubnet, isAwaitingClaims, store } from "./subnets.ts";

const TURN_INTERVAL_MS = 20;
/** A new leader leaves this time to its takeover. */
const TAKEOVER_MS = 1_000;
/** The version of the routes does not show that an unreachable agent has become idle, so rounds also repeat. */
const ROUND_INTERVAL_MS = 60_000;
/** The unit is one entry of a scan of the routes, about 10 ns. */
const COST = { turn: 400_000, visit: 2_000, searchedSubnet: 10, sentRoute: 10, sentKey: 30, writtenByte: 10 };
const NO_ROUTES = { isComplete: true, subnets: [], endpoints: [], publicKeys: [] };

interface Turn {
  spent: number;
  isRangeFull: boolean;
}

export function requestVisit(state: MasterState, agentId: string, now: number): void {
  if (state.tables.meta?.network === undefined) return;
  state.network.urgent.add(agentId);
  schedule(state, now);
}

export function claimed(state: MasterState, tx: Tx, { session, claim }: Extract<Input, { kind: "agentNetworkClaim" }>): void {
  const stream = state.agents.open.get(session);
  if (stream?.phase !== "confirmed" || stream.network === undefined) return;
  stream.network.claim = claim;
  requestVisit(state, stream.agentId, tx.now);
}

export function setCutOff(state: MasterState, tx: Tx, { agentIds }: Extract<Input, { kind: "networkCutOff" }>): void {
  const [before, after] = [state.network.cutOff, new Set(agentIds)];
  state.network.cutOff = after;
  if (before === undefined) requestRound(state, tx.now);
  else for (const agentId of before.symmetricDifference(after)) requestVisit(state, agentId, tx.now);
}

/** Called after every step. */
export function noteChanges(state: MasterState, now: number): void {
  const { version } = state.tables.agents.subnets;
  if (version === state.network.version) return;
  state.network.version = version;
  requestRound(state, now);
}

export function storeNetwork(state: MasterState, tx: Tx, network: NetworkRecord): void {
  // The first write of a leadership changes `meta` too.
  tx.open();
  tx.put({ table: "meta", id: "", record: { ...state.tables.meta!, network } });
  requestRound(state, tx.now);
}

function requestRound(state: MasterState, now: number): void {
  state.network.nextRoundAt = now;
  schedule(state, now);
}

function schedule({ network, deadlines, startedAt }: MasterState, after: number): void {
  network.nextTurnAt = Math.min(network.nextTurnAt, Math.max(after + TURN_INTERVAL_MS, startedAt + TAKEOVER_MS));
  deadlines.set("network", network.nextTurnAt);
}

/** Deadline `network`: one turn. */
export function due(state: MasterState, tx: Tx): void {
  const { network, tables, agents } = state;
  network.nextTurnAt = Infinity;
  if (tables.meta?.network === undefined) return;
  if (state.stalled || state.readOnly !== "" || hasConfirmationBacklog(state, tx.now)) return schedule(state, tx.now + TAKEOVER_MS);
  if (isAwaitingClaims(state)) {
    // A backup in which the network is disabled must not end the tasks of a network that was enabled later.
    if (tables.meta.network.settings === undefined) return network.urgent.clear();
    const endsAt = (network.enabledAt ?? state.startedAt) + state.settings.agentPingTimeoutMs;
    if (tx.now < endsAt) schedule(state, endsAt);
    else storeNetwork(state, tx, { ...tables.meta.network, generation: state.leadership.generation });
  }
  if (network.round === undefined && tx.now >= network.nextRoundAt) {
    network.round = agents.confirmed.keys();
    network.nextRoundAt = tx.now + ROUND_INTERVAL_MS;
  }
  const turn: Turn = { spent: 0, isRangeFull: false };
  for (; turn.spent + tx.bytes * COST.writtenByte < COST.turn; turn.spent += COST.visit) {
    const agentId = network.urgent.values().next().value ?? network.round?.next().value;
    if (agentId === undefined) {
      network.round = undefined;
      return schedule(state, Math.max(tx.now, network.nextRoundAt));
    }
    network.urgent.delete(agentId);
    const stream = agents.confirmed.get(agentId);
    if (stream !== undefined) visit(state, tx, stream, turn);
  }
  schedule(state, tx.now);
}

function visit(state: MasterState, tx: Tx, stream: AgentStream, turn: Turn): void {
  const { settings } = state.tables.meta!.network!;
  if (stream.network === undefined || stream.network.settings !== settings) {
    stream.network = { settings };
    tell(tx, stream, { $case: "network", value: settingsUpdate(state) });
  }
  if (settings === undefined) return store(state, tx, stream.agentId, undefined);
  const { claim } = stream.network;
  if (claim === undefined) return;
  const adopted = adoptedFrom(state, claim);
  // This starts another round, with the new settings.
  if (adopted !== undefined) return storeNetwork(state, tx, adopted);
  const range = parseRange(settings.range)!;
  assign(state, tx, stream.agentId, claim, range, () => {
    if (turn.isRangeFull) return 0;
    turn.spent += (range.size / SUBNET_SIZE) * COST.searchedSubnet;
    const subnet = freeSubnet(state, range);
    turn.isRangeFull = subnet === 0;
    return subnet;
  });
  if (!isAwaitingClaims(state)) turn.spent += sendAssignment(state, tx, stream, stream.network);
}

/** Returns its cost. An agent without a subnet gets no routes. Neither does one that would use them without encryption (26.4). */
function sendAssignment(state: MasterState, tx: Tx, stream: AgentStream, session: NetworkSession): number {
  const { agents } = state.tables;
  const { settings, claim, sent } = session;
  const { digest, keysDigest, size } = agents.subnets;
  const { subnet, publicKey } = agents.get(stream.agentId)!.network!;
  const isEncrypted = settings!.isEncrypted === true;
  const version = subnet === 0 || (isEncrypted && publicKey === undefined) ? undefined : agents.subnets.version;
  if (sent?.subnet === subnet && sent.version === version) return 0;
  session.sent = { subnet, version };
  const hasRoutes = claim!.subnet === subnet && claim!.routesDigest === digest + (isEncrypted ? keysDigest : 0);
  if (sent === undefined && version !== undefined && hasRoutes) return 0;
  const known = sent?.subnet === subnet ? sent.version : undefined;
  const routes = version === undefined ? NO_ROUTES : agents.subnets.changesSince(known, isEncrypted);
  tell(tx, stream, { $case: "network", value: { ...settingsUpdate(state), assignment: { subnet, ...routes } } });
  return size + routes.subnets.length * COST.sentRoute + routes.publicKeys.length * COST.sentKey;
}
