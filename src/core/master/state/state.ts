/**
 * What a leader knows beyond the tables: streams, offers, who is confirmed, deadlines. All of it dies with the
 * leadership; the next leader rebuilds it from the registry and from what its peers say again (4.4).
 */
import type { Claimant } from "../../allocator/forecast.ts";
import { type Epoch, epochText } from "../../../util/base/epoch.ts";
import type { Random } from "../../../util/base/random.ts";
import { masterInfo } from "../../model/master-info.ts";
import type { Resources } from "../../model/resources/resources.ts";
import type { BatchMark } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { MasterInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Allocator } from "../../allocator/allocator.ts";
import type { Policy } from "../../authorization/policy.ts";
import type { Deadlines } from "../../deadlines.ts";
import type { Tables } from "../../registry/tables.ts";
import type { AgentStream, AgentStreams } from "./agent-streams.ts";
import type { AgentWatch } from "./agent-watch.ts";
import type { DeadlineKey } from "./deadline-keys.ts";
import type { ReportedEndings } from "./reported-endings.ts";
import type { Unfinished } from "./in-steps.ts";
import type { QueryRows as MesosAnswer } from "../../views/mesos/queries.ts";
import type { SubscriptionId, Token } from "../step/input.ts";
import type { Instances } from "./instances.ts";
import type { InverseOffers } from "./inverse-offers.ts";
import type { ListeningTime } from "./listening-time.ts";
import type { Milestones } from "./milestones.ts";
import type { Newcomers } from "./newcomers.ts";
import type { Pings } from "./pings.ts";
import type { Subscriptions } from "./subscriptions.ts";
import type { Tallies } from "./tallies.ts";
import type { LeftoverTasks } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { UnaccountedTasks } from "./unaccounted-tasks.ts";
import type { UpdateBacklog } from "./update-backlog.ts";
import type { Compatibility, Leadership, MasterSettings } from "../step/settings.ts";
import type { Hosts } from "./hosts.ts";
import type { NetworkRounds } from "./network.ts";
import type { Claims } from "./claims.ts";

export { type AgentPhase, type AgentStream, wasLed } from "./agent-streams.ts";
export type { Subscription } from "./subscriptions.ts";

/** Frameworks whose streams broke without our doing in the last seconds: many at once are our fault, not theirs (10.5). */
export interface StreamLosses {
  /** When, in monotonic milliseconds; oldest first. */
  readonly at: Map<string, number>;
  /** Those that did not come back. */
  readonly away: Set<string>;
  /** Of these, those that have no more than their own patience yet. */
  readonly unexcused: Set<string>;
}

export interface Offer {
  readonly id: string;
  /** What it was made in: once that has ended, it is being taken back. */
  readonly subscription: SubscriptionId;
  readonly frameworkId: string;
  readonly agentId: string;
  readonly role: string;
  readonly resources: Resources;
  readonly madeAt: number;
}

/** What was found to be over and still has to leave the registry (4.2). */
export interface Pruning {
  /** Last first. */
  readonly found: Prunable[];
  /** The look through all rows that is under way: finds what is over, row by row. */
  look: Generator<Prunable | undefined, void> | undefined;
}

/** An agent, framework, owner or operation whose rows may go; `ended`: those tasks of a framework that have ended. */
export interface Prunable {
  readonly kind: "agent" | "framework" | "ended" | "over" | "owner" | "operation";
  readonly id: string;
  /** Its own row goes, too, once those that hang on it are gone. */
  readonly wholly: boolean;
}

export interface MasterState {
  readonly leadership: Leadership;
  readonly epoch: Epoch;
  readonly settings: Omit<MasterSettings, "policy">;
  /** The machine's own copy: only an input changes its ACLs and task privileges. */
  readonly policy: { -readonly [K in keyof Policy]: Policy[K] };
  readonly tables: Tables;
  readonly allocator: Allocator;
  readonly deadlines: Deadlines<DeadlineKey>;
  readonly random: Random;
  /** Whether anybody listens to our events, or to those of Mesos' operator API. */
  readonly watched: { own: boolean; mesos: boolean };
  readonly tallies: Tallies;
  /** Long answers that are being given, each taken up where its last part ended. */
  readonly answers: Map<Token, MesosAnswer>;
  /** Whether a leader of this cluster made this mark (9.6). */
  readonly proves: (mark: BatchMark) => boolean;
  compatibility: Compatibility;
  /** The launch ids that the scan for unencrypted tasks has yet to check (13.16). Undefined when no scan is in progress. */
  encryptionScan?: Iterator<string, undefined> | undefined;
  /** Random part of ids made by this leadership (1.4). */
  readonly idNonce: string;
  /** Names this leadership in marks (9.6). */
  readonly reign: string;
  readonly counters: { framework: number; agent: number; offer: number; leader: number; message: number };

  /** When this leadership began, or went on with a new machine (3.5), monotonic milliseconds. */
  readonly startedAt: number;
  /** The same by the wall clock, milliseconds since 1970. */
  readonly startedAtMs: number;
  /** Cluster clock, seconds, at `startedAt` (11.1). */
  readonly clockAtStart: number;

  readonly subscriptions: Subscriptions;
  readonly instances: Instances;
  /** Long work that goes on in steps to come. */
  readonly unfinished: Unfinished;
  readonly offers: Map<string, Offer>;
  /** Ids of outstanding offers by agent. */
  readonly offersByAgent: Map<string, Set<string>>;
  /** The unfinished scan for offers that other frameworks wait for. */
  readonly oldOffers: { scan?: Iterator<[Offer, Claimant] | undefined, void> | undefined };
  readonly claims: Claims;
  readonly inverseOffers: InverseOffers;
  /** Agents whose maintenance or drain may need an action (17.6). */
  readonly agentsToReview: Set<string>;
  readonly recentLosses: StreamLosses;

  readonly agents: AgentStreams;
  readonly listening: ListeningTime;
  /** Whether the shell has streams of agents whose sessions it has not opened yet (5.3). */
  hasWaitingStreams: boolean;
  readonly pings: Pings;
  readonly hosts: Hosts;
  readonly agentWatch: AgentWatch;
  readonly network: NetworkRounds;
  /** Listening times at which agents were declared unreachable in the last minute, oldest first (5.5). */
  losses: readonly number[];
  /** The confirmed agents whose hosts have tasks of earlier agents, with the ports that are not offered for that reason (8.20). */
  readonly leftovers: Map<string, { readonly groups: readonly LeftoverTasks[]; readonly ports: Resources }>;
  readonly unaccounted: UnaccountedTasks;
  readonly endingsTold: ReportedEndings;
  readonly updateBacklog: UpdateBacklog;
  readonly pruning: Pruning;
  readonly milestones: Milestones;
  readonly newcomers: Newcomers;
  /** Bytes of the rows of frameworks that are away without a task, by principal, as of the last look (13.14). */
  idleBytes: ReadonlyMap<string, number>;

  stalled: boolean;
  /** Another master reaches far more agents, so this leader gives none up (2.16). */
  isOutreached: boolean;
  /** Why writes are refused; empty while they are not. */
  readOnly: string;
  /** Why launches are refused; empty while they are not. */
  nearlyFull: string;
}

/** How the leader presents itself to whoever speaks Mesos: with a new id in each leadership. */
export function leaderInfo({ epoch, idNonce, leadership, settings }: Pick<MasterState, "epoch" | "idNonce" | "leadership" | "settings">): MasterInfo {
  return masterInfo(`${epochText(epoch)}-${idNonce}`, { ...leadership, domain: settings.domain });
}

/** Seconds led since the registry exists (11.1). */
export function clusterClock(state: MasterState, now: number): number {
  return state.clockAtStart + Math.floor((now - state.startedAt) / 1000);
}

/** Monotonic milliseconds at which the cluster clock shows `seconds`. */
export function whenClockShows(state: MasterState, seconds: number): number {
  return state.startedAt + (seconds - state.clockAtStart) * 1000;
}

/** Milliseconds since 1970, for timestamps people and frameworks look at (11.2). */
export function wallClock(state: MasterState, now: number): number {
  return state.startedAtMs + (now - state.startedAt);
}

/** The confirmed stream of an agent: only such an agent is offered, launched on or judged by absence (5.4). */
export function confirmedStream(state: MasterState, agentId: string): AgentStream | undefined {
  return state.agents.confirmed.get(agentId);
}
