/** Agents' streams to this leader: who is connected, as whom, and when each agent was last heard. */
import type { Caller } from "../../model/access/caller.ts";
import type { DiskSpace } from "../../model/volumes/disk-space.ts";
import type { RecentFrameworks } from "../../model/recent-frameworks.ts";
import type { DiskReport, Greeting, HostFault, LeftoverTasks, Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { Incarnation } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { SessionId } from "../step/input.ts";
import type { NetworkSession } from "./network.ts";

/**
 * Where an agent's stream stands: greeted; spare, as its process speaks on another one; told to lead and awaiting its
 * report; asked for its list; waiting for the verdict on a rival with the same id (8.6); its list being settled; confirmed;
 * refused.
 */
export type AgentPhase = "greeted" | "spare" | "led" | "listing" | "contested" | "settling" | "confirmed" | "refused";

export interface Contest {
  /** What waits for the answer, if there is a report yet. */
  readonly report: Report | undefined;
  readonly asked: SessionId;
  /** The ping to be answered, and when it was sent, in listening time. */
  readonly probe: number;
  readonly since: number;
}

export interface AgentWarnings {
  readonly certificateDoubt?: string | undefined;
  readonly acceptsAnyIssuer?: boolean | undefined;
  readonly telemetryFailure?: string | undefined;
  readonly fillingDisks?: readonly DiskSpace[] | undefined;
}

export interface AgentStream {
  readonly session: SessionId;
  readonly greeting: Greeting;
  /** Who opened it. */
  readonly caller: Caller;
  /** The id it claims; empty until the agent has one. */
  agentId: string;
  readonly phase: AgentPhase;
  /** When anything was last heard on it, in listening time. */
  heardAt: number;
  /** When its agent was taken in, monotonic milliseconds; 0 before. */
  confirmedAt: number;
  /** Why it hears nothing of what this leader says, if so; told to operators as long as it lasts. */
  deaf: { readonly cause: string; readonly message: string } | undefined;
  /** The problems that it last reported. */
  readonly warnings?: AgentWarnings;
  /** From its last pong (5.9). */
  fault?: HostFault | undefined;
  runtimeFailure?: string | undefined;
  disks?: DiskReport | undefined;
  /** What launches of this session have brought (8.14). */
  readonly frameworks: RecentFrameworks;
  /** Bytes of launches said since it last had read everything, and launches that wait until it has again (8.14). */
  unread: number;
  readonly backlog: Set<string>;
  /** Its tasks may be adopted: the registry is new to this agent, or of a younger generation (9.3). */
  adopting: boolean;
  /** Its latest report of the tasks of earlier agents (8.20). */
  leftovers?: readonly LeftoverTasks[];
  network?: NetworkSession | undefined;
  /** The listening time from which its process may succeed a silent one on another machine (8.22). */
  succeedsAt?: number;
  /** While another stream is asked whether it lives. */
  readonly contest: Contest | undefined;
}

/** It was told to lead, so that it hears what else is said. */
export function wasLed({ phase }: AgentStream): boolean {
  return phase !== "greeted" && phase !== "spare";
}

/** Only this file changes the phase of a stream, and its contest. */
function move(stream: AgentStream, phase: AgentPhase, contest: Contest | undefined): void {
  const own: { phase: AgentPhase; contest: Contest | undefined } = stream;
  own.phase = phase;
  own.contest = contest;
}

export class AgentStreams {
  /** The confirmed agents that have sent an update in their session. A confirmation makes an agent send its heads, so the others have none (7.1). */
  readonly updateSenders = new Set<string>();
  /** By agent id: the monotonic time of its last answer to this leader. It is only reported. */
  readonly answeredAt = new Map<string, number>();
  readonly #open = new Map<SessionId, AgentStream>();
  /** By the agent id they claim: more than one while two processes claim the same id (8.6). */
  readonly #claims = new Map<string, Set<AgentStream>>();
  readonly #confirmed = new Map<string, AgentStream>();
  /** Agents whose lists are being settled, also if their streams have ended since. */
  readonly #settling = new Set<string>();
  /** Listening time at which an agent without a stream was last heard; absent: not by this leader. */
  readonly #lastHeard = new Map<string, number>();
  /** By agent id: the disk checks that its confirmed process has last reported. They outlast its stream (8.22). */
  readonly #diskChecks = new Map<string, { readonly nonce: string | undefined; readonly count: number }>();
  readonly #certificateWarnings = new Map<string, string>();
  readonly #acceptingAnyIssuer = new Set<string>();
  readonly #fillingDisks = new Map<string, readonly DiskSpace[]>();
  readonly #telemetryFailures = new Map<string, string>();

  /** Why the exports of confirmed agents fail, by agent id. They are only shown. */
  get telemetryFailures(): ReadonlyMap<string, string> {
    return this.#telemetryFailures;
  }

  /** The disks that confirmed agents last reported as almost full, by agent id. They are only shown. */
  get fillingDisks(): ReadonlyMap<string, readonly DiskSpace[]> {
    return this.#fillingDisks;
  }

  /** The problems that confirmed agents last reported with their certificates, by agent id. They are only shown. */
  get certificateWarnings(): ReadonlyMap<string, string> {
    return this.#certificateWarnings;
  }

  /** Ids of the confirmed agents that accept JWTs without checking their issuer. They are only shown. */
  get acceptingAnyIssuer(): ReadonlySet<string> {
    return this.#acceptingAnyIssuer;
  }

  /** By session. */
  get open(): ReadonlyMap<SessionId, AgentStream> {
    return this.#open;
  }

  /** The confirmed stream of each agent that has one, by agent id. */
  get confirmed(): ReadonlyMap<string, AgentStream> {
    return this.#confirmed;
  }

  /** By agent id: of these only a part of what they hold is in the registry yet (9.4). */
  get settling(): ReadonlySet<string> {
    return this.#settling;
  }

  /** Agent ids that streams claim. */
  get claimed(): Iterable<string> {
    return this.#claims.keys();
  }

  /** Streams that claim this id, as they are now. */
  claiming(agentId: string): AgentStream[] {
    return [...(this.#claims.get(agentId) ?? [])];
  }

  add(stream: AgentStream): void {
    this.#open.set(stream.session, stream);
  }

  /** Binds a stream to the id it claims. */
  claim(stream: AgentStream, agentId: string): void {
    stream.agentId = agentId;
    const streams = this.#claims.get(agentId);
    if (streams === undefined) this.#claims.set(agentId, new Set([stream]));
    else streams.add(stream);
  }

  /** It was told to lead; its report is awaited. */
  lead(stream: AgentStream): void {
    move(stream, "led", stream.contest);
  }

  awaitList(stream: AgentStream): void {
    move(stream, "listing", stream.contest);
  }

  /** It waits while another stream with its id is asked whether it is alive (8.6). */
  contest(stream: AgentStream, contest: Contest): void {
    move(stream, contest.report === undefined ? "spare" : "contested", contest);
  }

  /** The other stream answered before this one had reported: it stays open, in case the other one ends. */
  keepAsSpare(stream: AgentStream): void {
    move(stream, stream.phase, undefined);
  }

  /** Its rival is gone, so it goes back to the phase before the contest. Returns the report that was waiting, if any. */
  resume(stream: AgentStream): Report | undefined {
    const report = stream.contest?.report;
    move(stream, report === undefined ? "greeted" : "led", undefined);
    return report;
  }

  settle(stream: AgentStream): void {
    move(stream, "settling", stream.contest);
    this.#settling.add(stream.agentId);
  }

  /** All is settled. False if the stream ended, or was refused, meanwhile. */
  settled(stream: AgentStream): boolean {
    this.#settling.delete(stream.agentId);
    return this.#open.get(stream.session) === stream && stream.phase === "settling";
  }

  confirm(stream: AgentStream, now: number): void {
    move(stream, "confirmed", stream.contest);
    stream.confirmedAt = now;
    stream.adopting = false;
    this.#confirmed.set(stream.agentId, stream);
    this.#lastHeard.delete(stream.agentId);
    this.#indexWarnings(stream.agentId, stream.warnings);
  }

  setWarnings(stream: AgentStream, { certificateDoubt, acceptsAnyIssuer, fillingDisks, telemetryFailure }: AgentWarnings): void {
    const own: { warnings?: AgentWarnings } = stream;
    const isSame = own.warnings?.certificateDoubt === certificateDoubt && own.warnings?.acceptsAnyIssuer === acceptsAnyIssuer;
    if (isSame && own.warnings?.fillingDisks === fillingDisks && own.warnings?.telemetryFailure === telemetryFailure) return;
    own.warnings = { certificateDoubt, acceptsAnyIssuer, fillingDisks, telemetryFailure };
    if (this.#confirmed.get(stream.agentId) === stream) this.#indexWarnings(stream.agentId, own.warnings);
  }

  setDiskChecks({ agentId, phase, greeting }: AgentStream, count: number): void {
    if (phase === "confirmed") this.#diskChecks.set(agentId, { nonce: greeting.incarnation?.nonce, count });
  }

  diskChecksOf(agentId: string, { nonce }: Incarnation): number {
    const reported = this.#diskChecks.get(agentId);
    return reported?.nonce === nonce ? reported.count : 0;
  }

  /** It stays open. True if it was the confirmed one of its agent. */
  refuse(stream: AgentStream): boolean {
    move(stream, "refused", undefined);
    return this.#withdraw(stream);
  }

  /** It is closed. `isMember`: the registry knows its agent; anybody may greet by any name, and of others nothing is kept. */
  remove(stream: AgentStream, isMember: boolean): boolean {
    const { agentId, session, heardAt } = stream;
    move(stream, stream.phase, undefined);
    this.#open.delete(session);
    if (agentId === "") return false;
    const streams = this.#claims.get(agentId);
    streams?.delete(stream);
    if (streams?.size === 0) this.#claims.delete(agentId);
    if (isMember) this.#lastHeard.set(agentId, Math.max(heardAt, this.#lastHeard.get(agentId) ?? 0));
    return this.#withdraw(stream);
  }

  /** Listening time at which anything was last heard from an agent; 0 when this leader never did. */
  lastHeard(agentId: string): number {
    let last = this.#lastHeard.get(agentId) ?? 0;
    for (const stream of this.#claims.get(agentId) ?? []) last = Math.max(last, stream.heardAt);
    return last;
  }

  /** Whether this leader has had the agent's word and has no stream of it now. Of one that it never heard that is not known yet. */
  isLost(agentId: string): boolean {
    return this.#lastHeard.has(agentId) && !this.#confirmed.has(agentId);
  }

  /** The agent left the registry. */
  forget(agentId: string): void {
    this.answeredAt.delete(agentId);
    this.#diskChecks.delete(agentId);
    this.#lastHeard.delete(agentId);
  }

  #withdraw(stream: AgentStream): boolean {
    const { agentId, heardAt } = stream;
    if (this.#confirmed.get(agentId) !== stream) return false;
    this.#lastHeard.set(agentId, Math.max(heardAt, this.#lastHeard.get(agentId) ?? 0));
    this.#indexWarnings(agentId, undefined);
    this.updateSenders.delete(agentId);
    return this.#confirmed.delete(agentId);
  }

  #indexWarnings(agentId: string, { certificateDoubt, acceptsAnyIssuer, fillingDisks = [], telemetryFailure }: AgentWarnings = {}): void {
    if (telemetryFailure === undefined) this.#telemetryFailures.delete(agentId);
    else this.#telemetryFailures.set(agentId, telemetryFailure);
    if (fillingDisks.length === 0) this.#fillingDisks.delete(agentId);
    else this.#fillingDisks.set(agentId, fillingDisks);
    if (certificateDoubt === undefined) this.#certificateWarnings.delete(agentId);
    else this.#certificateWarnings.set(agentId, certificateDoubt);
    if (acceptsAnyIssuer === true) this.#acceptingAnyIssuer.add(agentId);
    else this.#acceptingAnyIssuer.delete(agentId);
  }
}
