/**
 * Agent streams, whatever carries them. An agent keeps one to every master; only the leader's says `lead`. Each
 * leadership gives each stream a new session number, so that words of an older one are dropped (12.1, 12.2).
 * `SessionQueue` decides when.
 */
import { fillingDisks } from "../../core/model/volumes/disk-space.ts";
import { idError } from "../../core/model/ids.ts";
import { printable } from "../../util/base/printable.ts";
import { MAX_FAILURE_LENGTH } from "../../core/model/problems/telemetry.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import type { Input, SessionId } from "../../core/master/step/input.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import { type EdgeCaller, plainCaller } from "../../core/model/access/caller.ts";
import { isPublicKey } from "../../core/model/network/cluster-network.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { agentMessageHasLongName } from "../../core/validation/long-names.ts";
import { acceptOrigin } from "../call-traces.ts";
import type { AgentMessage, LeftoverTasks, Greeting, MasterBatch, MasterList, MasterMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import type { ServiceDns, ServicesInstances } from "../../wire/gen/mesarch/v1/service_dns.ts";
import { type GreetedStream, GreetedStreams } from "./greeted-streams.ts";
import { HeldParts } from "./held-parts.ts";
import { HostAccessFeed } from "./host-access-feed.ts";
import type { LeaderHint, LeadershipAccess, Numbers } from "./leadership.ts";
import { admit } from "../permission.ts";
import type { RecalledRevocations } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { RevocationFeed } from "./revocation-feed.ts";
import { defaultSessionQueue, SessionQueue, type SessionQueueDeps } from "./session-queue.ts";
import { boundedDisks } from "../../core/model/volumes/disk-report.ts";
import type { LinkPlan, LinkReport } from "../../wire/gen/mesarch/v1/links.ts";

/** What every batch to an agent carries. */
export type BatchFence = Pick<MasterBatch, "clusterId" | "epoch" | "session" | "mark">;

export interface AgentSink {
  /** Messages of one turn with the same fence may share a batch. */
  send(message: MasterMessage, fence: BatchFence): void;
  /** Calls back once, when the agent has taken everything. Absent: nothing ever waits. */
  whenIdle?(callback: () => void): void;
  close(reason: string): void;
}

export interface AgentStreamHandle {
  /** `bytes`: what they take in memory together. Resolves, if there is anything to wait for, when to read on (3.18). */
  messages(messages: readonly AgentMessage[], bytes: number): Promise<void> | undefined;
  closed(): void;
}

interface Stream {
  readonly sink: AgentSink;
  readonly caller: EdgeCaller;
  greeting: Greeting | undefined;
  /** Number under the present leadership; 0 while there is none. */
  session: SessionId;
  fence: BatchFence;
  /** Told last. */
  masters: MasterList | undefined;
  serviceDns?: ServiceDns | undefined;
  servicesInstances?: ServicesInstances | undefined;
  /** Of this session. */
  readonly parts: HeldParts;
  /** Bytes of the present batch: the parts of a list in it count once, together. */
  uncounted: number;
  hasRecalled?: boolean;
  stopRevocations?: (() => void) | undefined;
  linksReportedAt?: number;
  /** Its last knock, which can overtake a greeting that waits for the agent's disk. */
  hasNews: boolean;
  ended: boolean;
}

type Greeted = Stream & GreetedStream;
type QueueOptions = Pick<SessionQueueDeps<Greeted>, "settings" | "log">;

/** The list of masters is sent to this many streams in one turn of the event loop (13.8). */
const STREAMS_PER_TURN = 200;

const LINK_REPORT_PAUSE_MS = 1_000;

export class AgentSessions {
  /** Standbys receive these reports too (29.1). */
  onLinkReport: ((report: LinkReport, principal: string) => LinkPlan | undefined) | undefined;
  readonly #numbers: Numbers;
  readonly #streams = new Set<Stream>();
  readonly #bySession = new Map<SessionId, Stream>();
  #leadership: LeadershipAccess | undefined;
  #hint: LeaderHint | undefined;
  #masters: MasterList | undefined;
  /** Size of all lists that came in parts and are not finished. */
  #listed = 0;
  readonly #greetedStreams = new GreetedStreams<Greeted>();
  readonly #queueOptions: QueueOptions;
  /** Set while this master leads. */
  #queue: SessionQueue<Greeted> | undefined;
  #cancelSweep = (): void => {};
  readonly #clock: Clock;
  readonly #hostAccess: HostAccessFeed<Stream>;

  readonly #policy: Policy;

  readonly #revocations: RevocationFeed | undefined;

  constructor(
    numbers: Numbers,
    policy: Policy = {},
    revocations?: RevocationFeed,
    clock: Clock = systemClock,
    queueOptions: QueueOptions = { settings: defaultSessionQueue, log: undefined },
  ) {
    this.#queueOptions = queueOptions;
    this.#clock = clock;
    this.#revocations = revocations;
    this.#numbers = numbers;
    this.#policy = policy;
    this.#hostAccess = new HostAccessFeed({
      clock,
      read: () => this.#leadership?.hostAccess?.(),
      masters: () => this.#masters,
      send: (stream, value) => stream.sink.send({ body: { $case: "hostAccess", value } }, stream.fence),
    });
  }

  /** Throws for who may be no agent at all; which one it is shows when it reports. */
  open(sink: AgentSink, caller: EdgeCaller): AgentStreamHandle {
    admit(this.#policy, caller, "registerAgent", { owner: caller.principal });
    const stream: Stream = {
      sink,
      caller,
      greeting: undefined,
      session: 0,
      fence: nobody,
      masters: undefined,
      parts: new HeldParts((bytes) => (this.#listed += bytes)),
      uncounted: 0,
      hasNews: false,
      ended: false,
    };
    this.#streams.add(stream);
    return {
      messages: (messages, bytes) => this.#receiveBatch(stream, messages, bytes),
      closed: () => this.#forget(stream),
    };
  }

  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
    this.#openSessions(leadership);
  }

  /** Opens an agent's session now, if its stream still waits for one (5.3). */
  want(agentId: string): void {
    this.#queue?.want(agentId);
  }

  end(): void {
    this.#leadership = undefined;
    this.#hostAccess.clear();
    this.#bySession.clear();
    for (const stream of this.#streams) stream.session = 0;
    this.#queue?.stop();
    this.#queue = undefined;
    this.#announceNewMasters();
  }

  /** The leadership goes on with a fresh machine: every stream gets a new session of it (3.5). */
  restart(): void {
    this.#hostAccess.clear();
    this.#bySession.clear();
    this.#openSessions(this.#leadership!);
  }

  /** Agents are not notified of a new leader: it sends them `lead` itself. They only need to have a stream to it. */
  leaderIs(hint: LeaderHint | undefined): void {
    this.#hint = hint;
    if (this.#leadership === undefined) this.#announceNewMasters();
  }

  /** Told to each agent when it comes, and to the others with their next ping: a takeover has no time for that (2.21). */
  mastersAre(masters: MasterList): void {
    this.#masters = masters;
  }

  /** A command may have changed the hosts that may reach private ports. Other changes are noticed with the next ping. */
  refreshHostAccess(): void {
    this.#hostAccess.refresh();
  }

  say(output: Extract<Output, { kind: "agent" | "closeAgent" | "whenRead" }>): void {
    const stream = this.#bySession.get(output.session);
    if (stream === undefined) return;
    const mark = this.#leadership?.mark?.();
    if (mark !== stream.fence.mark) stream.fence = { ...stream.fence, mark };
    if (output.kind === "agent") {
      const { body } = output.message;
      if (body?.$case === "confirm") stream.caller.audit?.("register agent", { agentId: body.value.agentId }, 200);
      if (body?.$case === "refusal") stream.caller.audit?.("register agent", undefined, 403, body.value.reason);
      if (body?.$case === "confirm" || body?.$case === "launch" || body?.$case === "ping") {
        this.#sendServiceDns(stream);
        this.#sendServicesInstances(stream);
      }
      if (body?.$case === "confirm") this.#hostAccess.add(stream);
      if (body?.$case === "ping") this.#hostAccess.refresh();
      stream.sink.send(output.message, stream.fence);
      if (output.message.body?.$case === "ping") this.#tellMasters(stream);
    } else if (output.kind === "closeAgent") this.#close(stream, output.reason);
    else this.#whenRead(stream, output.session);
  }

  #whenRead({ sink }: Stream, session: SessionId): void {
    const tell = (): void => this.#leadership?.deliver({ kind: "agentRead", session });
    if (sink.whenIdle === undefined) tell();
    else sink.whenIdle(tell);
  }

  /** Greeted streams: what this master can reach (2.16). */
  get connected(): number {
    return this.#greetedStreams.size;
  }

  #openSessions(leadership: LeadershipAccess): void {
    this.#cancelSweep();
    this.#queue?.stop();
    this.#queue = new SessionQueue({
      ...this.#queueOptions,
      streams: this.#greetedStreams,
      directory: leadership.agents,
      clock: this.#clock,
      queuedHandshakes: leadership.queuedHandshakes,
      hasSession: (stream) => this.#bySession.has(stream.session),
      openSession: (stream) => this.#admit(stream, stream.greeting),
      onBacklog: (on) => leadership.deliver({ kind: "streamsWaiting", on }),
    });
    this.#queue.start();
  }

  /** Sends the list of masters on the streams whose last list lacked one of them, because that master may be the next leader (2.21). */
  #announceNewMasters(): void {
    this.#cancelSweep();
    const remaining = this.#streams.values();
    const turn = (): void => {
      for (let count = 0; count < STREAMS_PER_TURN; count += 1) {
        const stream = remaining.next().value;
        if (stream === undefined) return;
        const lacksMaster = this.#masters?.masters.some(({ address }) => !isListed(address, stream.masters)) === true;
        if (lacksMaster && isGreeted(stream)) this.#tellMasters(stream);
      }
      this.#cancelSweep = this.#clock.after(0, turn);
    };
    turn();
  }

  #receiveBatch(stream: Stream, messages: readonly AgentMessage[], bytes: number): Promise<void> | undefined {
    stream.uncounted = bytes;
    for (const message of messages) if (!stream.ended) this.#receive(stream, message, bytes / messages.length);
    return this.#bySession.has(stream.session) ? this.#leadership?.room("words", stream.session) : undefined;
  }

  #receive(stream: Stream, message: AgentMessage, bytes: number): void {
    const body = message.body;
    if (body === undefined) return;
    if (body.$case === "greeting") return this.#greeted(stream, body.value);
    if (body.$case === "linkReport") return this.#receiveLinkReport(stream, body.value);
    if (body.$case === "recalledRevocations") return this.#receiveRecalled(stream, body.value);
    if (body.$case === "knock") return this.#knocked(stream, body.value.hasNews);
    // Words of another session, or to a master that no longer leads, are nobody's.
    if (this.#leadership === undefined || this.#bySession.get(message.session) !== stream) return;
    if (agentMessageHasLongName(body)) return this.#close(stream, `an id or a name is longer than ${limits.hashedLength} characters`);
    if (body.$case === "report" && isGreeted(stream)) this.#queue?.beforeReport(stream, body.value);
    if (body.$case === "heldPart") {
      const bytes = stream.uncounted;
      stream.uncounted = 0;
      if (!stream.parts.add(body.value, bytes)) this.#close(stream, "the list of tasks is too large");
      else if (this.#listed > limits.allReportsBytes) this.#boundLists();
      return;
    }
    if (body.$case === "report") this.#hostAccess.reported(stream, body.value.hostAccessDigest);
    const input = toInput(stream, body);
    if (input === undefined) return;
    // What is not taken any more, as this leadership is passed on, the agent says again in the next session.
    this.#leadership.submit(input, bytes);
  }

  /** One report has all that the agent remembers, so a stream gets no second one examined. */
  #receiveRecalled(stream: Stream, report: RecalledRevocations): void {
    if (stream.hasRecalled === true) return;
    stream.hasRecalled = true;
    this.#revocations?.recall(report);
  }

  #receiveLinkReport(stream: Stream, report: LinkReport): void {
    const now = this.#clock.now();
    // The greeting lacks the id if the stream is older than the agent's registration.
    const isOwn = stream.greeting?.agentId === "" || stream.greeting?.agentId === report.agentId;
    if (!isOwn || now - (stream.linksReportedAt ?? -Infinity) < LINK_REPORT_PAUSE_MS) return;
    stream.linksReportedAt = now;
    const value = this.onLinkReport?.(report, stream.caller.principal);
    if (value !== undefined) stream.sink.send({ body: { $case: "linkPlan", value } }, nobody);
  }

  /** Those whose lists are the longest start over; where few are at it, an agent that tells what it runs is never among them. */
  #boundLists(): void {
    for (const stream of [...this.#streams].sort((a, b) => b.parts.size - a.parts.size)) {
      if (this.#listed <= limits.allReportsBytes) return;
      this.#close(stream, "too many agents list their tasks at once");
    }
  }

  /** Once: each greeting opens a session past the bound of the mailbox. */
  #greeted(stream: Stream, greeting: Greeting): void {
    if (stream.greeting !== undefined) return this.#close(stream, "greeted twice");
    const greeted = Object.assign(stream, { greeting });
    this.#greetedStreams.add(greeted);
    this.#greetedStreams.setKnocking(greeted, stream.hasNews);
    const { revocations: known } = greeting;
    stream.stopRevocations =
      known && this.#revocations?.follow(known, (value) => stream.sink.send({ body: { $case: "revocations", value } }, nobody));
    if (this.#queue === undefined) return this.#sayStandby(stream);
    this.#queue.add(greeted);
    this.#tellMasters(stream);
  }

  #knocked(stream: Stream, hasNews: boolean): void {
    stream.hasNews = hasNews;
    if (!isGreeted(stream)) return;
    this.#greetedStreams.setKnocking(stream, hasNews);
    this.#queueOptions.log?.debug("an agent knocks", { address: stream.greeting.address.slice(0, 100), hasNews });
    if (hasNews) this.#queue?.add(stream);
  }

  #admit(stream: Stream, greeting: Greeting): void {
    const leadership = this.#leadership!;
    if (stream.session !== 0) {
      this.#bySession.delete(stream.session);
      leadership.deliver({ kind: "agentClosed", session: stream.session });
    }
    stream.session = this.#numbers.take();
    stream.parts.clear();
    const { generation, revision } = leadership.epoch;
    stream.fence = { clusterId: leadership.clusterId, epoch: { generation, revision }, session: stream.session };
    this.#bySession.set(stream.session, stream);
    leadership.deliver({ kind: "agentOpened", session: stream.session, caller: plainCaller(stream.caller), greeting });
  }

  #sayStandby(stream: Stream): void {
    const epoch = this.#hint?.epoch;
    const value = { leaderAddress: this.#hint?.address ?? "", leaderEpoch: epoch === undefined ? undefined : { ...epoch } };
    stream.sink.send({ body: { $case: "standby", value } }, nobody);
    this.#tellMasters(stream);
  }

  #tellMasters(stream: Stream): void {
    if (this.#masters === undefined || stream.masters === this.#masters) return;
    stream.masters = this.#masters;
    stream.sink.send({ body: { $case: "masters", value: this.#masters } }, stream.fence);
  }

  #sendServiceDns(stream: Stream): void {
    const value = this.#leadership?.serviceDns?.();
    if (value === undefined || value === stream.serviceDns) return;
    stream.serviceDns = value;
    stream.sink.send({ body: { $case: "serviceDns", value } }, stream.fence);
  }

  #sendServicesInstances(stream: Stream): void {
    const value = this.#leadership?.servicesInstances?.();
    if (value === undefined || value === stream.servicesInstances) return;
    stream.servicesInstances = value;
    stream.sink.send({ body: { $case: "servicesInstances", value } }, stream.fence);
  }

  #close(stream: Stream, reason: string): void {
    this.#forget(stream);
    stream.sink.close(reason);
  }

  #forget(stream: Stream): void {
    if (stream.ended) return;
    stream.ended = true;
    if (isGreeted(stream)) {
      this.#greetedStreams.delete(stream);
      this.#queue?.delete(stream);
    }
    stream.stopRevocations?.();
    stream.parts.clear();
    this.#streams.delete(stream);
    this.#hostAccess.delete(stream);
    if (stream.session === 0) return;
    this.#bySession.delete(stream.session);
    this.#leadership?.deliver({ kind: "agentClosed", session: stream.session });
  }
}

const nobody: BatchFence = Object.freeze({ clusterId: "", epoch: undefined, session: 0 });

function isGreeted(stream: Stream): stream is Greeted {
  return stream.greeting !== undefined;
}

function isListed(address: string, list: MasterList | undefined): boolean {
  return list?.masters.some((master) => master.address === address) === true;
}

/** It is kept, and shown to operators. */
const LONGEST_DOUBT = 500;

function boundedLeftovers({ agentId, count, taskIds, monitorPids, ports }: LeftoverTasks): LeftoverTasks {
  const begins = ports.slice(0, 2 * limits.leftoverPortRanges).filter((_, at) => at % 2 === 0);
  return {
    agentId: idError(agentId) === undefined ? agentId : "",
    count,
    taskIds: taskIds.slice(0, limits.leftoverExamples).map((id) => printable(id.slice(0, LONGEST_DOUBT))),
    monitorPids: monitorPids.slice(0, limits.leftoverExamples),
    ports: begins.flatMap((begin, at) => [begin, Math.max(begin, ports[2 * at + 1] ?? 0)]),
  };
}

function toInput({ session, parts }: Stream, body: NonNullable<AgentMessage["body"]>): Input | undefined {
  switch (body.$case) {
    case "report": {
      const report = parts.complete(body.value);
      for (const task of report.held) if (task.traceparent !== "" || task.traceBaggage !== undefined) Object.assign(task, acceptOrigin(task));
      return { kind: "agentReport", session, report };
    }
    case "update":
      if (body.value.traceparent !== "") Object.assign(body.value, { traceparent: acceptOrigin(body.value).traceparent });
      return { kind: "agentUpdate", session, update: body.value };
    case "forgotten":
      return { kind: "agentForgot", session, launchIds: body.value.launchIds };
    case "operationFinished":
      return { kind: "agentOperationFinished", session, uuid: body.value.uuid, warning: body.value.warning.slice(0, limits.statusMessageLength) };
    case "networkClaim": {
      const { subnet, endpoint, routesDigest, isEncrypted } = body.value;
      const { problem, isolationProblem, publicKey, labelKey } = body.value;
      const texts = {
        problem: problem.slice(0, LONGEST_DOUBT),
        isolationProblem: isolationProblem?.slice(0, LONGEST_DOUBT),
        publicKey: isPublicKey(publicKey) ? publicKey : undefined,
        labelKey: labelKey?.slice(0, LONGEST_DOUBT),
      };
      return { kind: "agentNetworkClaim", session, claim: { subnet, endpoint, routesDigest, isEncrypted, ...texts } };
    }
    case "leftovers":
      return { kind: "agentLeftovers", session, groups: body.value.groups.slice(0, limits.leftoverAgents).map(boundedLeftovers) };
    case "preemption":
      return { kind: "agentPreemption", session, deadlineMs: body.value.deadlineMs };
    case "pong":
      return {
        kind: "agentPong",
        session,
        sequence: body.value.sequence,
        certificateDoubt: body.value.certificateDoubt?.slice(0, LONGEST_DOUBT),
        acceptsAnyIssuer: body.value.acceptsAnyIssuer,
        ...(body.value.diskChecks !== undefined && { diskChecks: body.value.diskChecks }),
        ...(body.value.telemetryFailure && { telemetryFailure: body.value.telemetryFailure.slice(0, MAX_FAILURE_LENGTH) }),
        ...(body.value.runtimeFailure && { runtimeFailure: body.value.runtimeFailure.slice(0, MAX_FAILURE_LENGTH) }),
        ...(body.value.fault && { fault: { ...body.value.fault, cause: body.value.fault.cause.slice(0, MAX_FAILURE_LENGTH) } }),
        ...(body.value.disks && { disks: boundedDisks(body.value.disks) }),
        ...(body.value.agentId && { agentId: body.value.agentId }),
        ...(body.value.fillingDisks && { fillingDisks: fillingDisks(body.value.fillingDisks.disks) }),
      };
    case "epochRefused": {
      const stored = body.value.storedEpoch;
      return {
        kind: "agentEpochRefused",
        session,
        storedGeneration: stored?.generation ?? 0,
        storedRevision: stored?.revision ?? 0,
        actedOn: body.value.actedOn,
      };
    }
    case "frameworkMessage":
      return { kind: "agentMessage", session, ...body.value };
    default:
      return undefined;
  }
}
