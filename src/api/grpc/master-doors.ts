/** The master's gRPC door: binds the services to the transport-neutral api and does nothing else. */
import type { Server, ServerDuplexStream, ServerWritableStream, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { AgentSessions, BatchFence } from "../master/agent-sessions.ts";
import type { BrowserService } from "../master/browser-service.ts";
import type { BrowserSessions } from "../../core/interfaces/browser-sessions.ts";
import { loginLinks } from "./login-link.ts";
import { originOf } from "../call-traces.ts";
import type { CheckAssignment } from "../master/assignments.ts";
import type { Delegation, IdentifyUser } from "../master/delegation.ts";
import type { LeaderViews } from "../master/leader-views.ts";
import type { MesosOperator } from "../master/mesos-operator.ts";
import type { OperatorCalls } from "../master/operator-calls.ts";
import type { SchedulerSessions } from "../master/scheduler-sessions.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { ANONYMOUS } from "../../core/model/access/caller.ts";
import type { HolderStream, Identities } from "../../core/interfaces/identities.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { encoded } from "../../wire/encoded.ts";
import { AgentMessage, AgentServiceService, MasterBatch, MasterMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import { ClusterServiceService, type ClusterServiceServer, WatchRequest } from "../../wire/gen/mesarch/v1/cluster.ts";
import { OperatorEvent, OperatorRequest, OperatorServiceService, EventsRequest, type OperatorServiceServer } from "../../wire/gen/mesarch/v1/operator.ts";
import { SchedulerItem, SchedulerServiceService } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { boundedDecode, decodeItems, type SizedItems } from "./bounded-decode.ts";
import { decodeCalls, type ReceivedCalls } from "./decode-calls.ts";
import { serveDelegation } from "./delegation-service.ts";
import { serveIdentities } from "./identity-service.ts";
import { inTurns } from "../transport/decode-turns.ts";
import { encodeAnswer } from "./encoded-answer.ts";
import { asIs, encodedOutbox, encodeRepeated } from "./encoded-stream.ts";
import { endWithError } from "./end-stream.ts";
import { callerOrUnauthenticated, requireCaller, endOnLostAccess, stillHasAccess } from "./authentication.ts";
import { type BoundServer, openServer } from "./listen.ts";
import { mesosOperatorCall, type MesosOperatorStream, serveMesosCall } from "./mesos-operator-service.ts";
import { newestOnly } from "./newest-only.ts";
import type { GrpcPeerLinks } from "./peer-links.ts";
import { readAfter, retainMessage } from "./read-later.ts";
import { SchedulerStream } from "./scheduler-stream.ts";
import { toStatus } from "./status.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import { serveHealth } from "./health-service.ts";

export interface MasterDoors {
  readonly schedulers: SchedulerSessions;
  readonly agents: AgentSessions;
  readonly operators: OperatorCalls;
  readonly mesosOperator: MesosOperator;
  readonly views: LeaderViews;
  readonly delegation: Delegation;
  readonly checkAssignment: CheckAssignment;
  readonly browsers: BrowserService;
}

export interface MasterDoorOptions {
  /** host:port to listen on; port 0 takes a free one. */
  readonly listen: string;
  readonly peers: GrpcPeerLinks;
  readonly log: Logger;
  /** Absent: nobody is asked who it is, and connections are plain. */
  readonly security?: ServerSecurity | undefined;
  readonly identities?: Identities | undefined;
  readonly sessions?: BrowserSessions | undefined;
  /** Absent: the users of trusted frameworks are not authenticated. */
  readonly identifyUser?: IdentifyUser | undefined;
  /** If absent, the server has no probes. */
  readonly readiness?: () => Readiness;
  /** Present once the master exists; calls before that get UNAVAILABLE. */
  readonly doors: () => MasterDoors | undefined;
}

/** An operator names a few ids. */
const question = { bytes: 16 * 1024 };

const schedulerSession = { ...SchedulerServiceService.session, requestDeserialize: inTurns(decodeCalls), responseSerialize: asIs };
const decodeAgentBatch = inTurns((input) => decodeItems(AgentMessage, input));
const agentSession = { ...AgentServiceService.session, requestDeserialize: decodeAgentBatch, responseSerialize: asIs };
const operatorEvents = { ...OperatorServiceService.events, requestDeserialize: boundedDecode(EventsRequest, question), responseSerialize: asIs };
const clusterWatch = { ...ClusterServiceService.watch, requestDeserialize: boundedDecode(WatchRequest, question) };
const operatorCall = { ...OperatorServiceService.call, requestDeserialize: boundedDecode(OperatorRequest, question), responseSerialize: encodeAnswer };

export function openMasterDoors(options: MasterDoorOptions): Promise<BoundServer> {
  return openServer(options.listen, options.security, (server) => addServices(server, options));
}

function addServices(server: Server, options: MasterDoorOptions): void {
  const need = (): MasterDoors => {
    const doors = options.doors();
    if (doors === undefined) throw new MesarchError("unavailable", "this master is still starting");
    return doors;
  };
  const follow: Follow = (stream) => {
    const holder = options.identities?.follow(callerOrUnauthenticated(stream), stream.getPeer());
    if (holder !== undefined) onEnd(stream, () => holder.close());
    return holder;
  };
  server.addService(
    { session: schedulerSession },
    { session: (stream: ServerDuplexStream<ReceivedCalls, Buffer>) => guarded(stream, () => schedulerStream(stream, need(), options.log, follow)) },
  );
  server.addService(
    { session: agentSession },
    { session: (stream: ServerDuplexStream<SizedItems<AgentMessage>, Buffer>) => guarded(stream, () => agentStream(stream, need(), options.log, follow)) },
  );
  server.addService(
    { call: operatorCall, events: operatorEvents },
    {
      call: ((call, callback) => {
        void (async () => need().operators.call(call.request, requireCaller(call), originOf((name) => call.metadata.get(name)[0]?.toString())))().then(
          (response) => callback(null, response),
          (error: unknown) => callback(toStatus(error, options.doors()?.operators.leaderAddress), null),
        ).finally(retainMessage(call));
      }) satisfies OperatorServiceServer["call"],
      events: (stream: ServerWritableStream<EventsRequest, Buffer>) => guarded(stream, () => eventStream(stream, need())),
    },
  );
  server.addService(
    { call: mesosOperatorCall },
    {
      call: (stream: MesosOperatorStream) => {
        stream.on("error", () => {});
        const served = async (): Promise<void> => serveMesosCall(stream, need().mesosOperator);
        served().catch((error: unknown) => stream.emit("error", toStatus(error, options.doors()?.operators.leaderAddress))).finally(retainMessage(stream));
      },
    },
  );
  const cluster: ClusterServiceServer = {
    watch: (stream) =>
      guarded(stream, () => {
        const { views } = need();
        views.admit(callerOrUnauthenticated(stream));
        const send = newestOnly(stream);
        onEnd(stream, views.watch({ send }));
        const [holder, { held }] = [follow(stream), stream.request];
        if (held !== undefined) holder?.report(held, () => send(views.withRenewalRequest()));
      }),
  };
  server.addService({ watch: clusterWatch }, cluster as UntypedServiceImplementation);
  serveIdentities(server, options.identities, loginLinks(() => need().browsers, options.sessions), options.security?.audit);
  serveDelegation(server, need, options.identifyUser ?? (async () => ANONYMOUS));
  if (options.readiness !== undefined) serveHealth(server, options.readiness);
  options.peers.serve(server);
}

type AnyServerStream = Parameters<typeof endOnLostAccess>[0] & { on(event: string, listener: () => void): unknown };

/** Counts the stream's client as connected, for the replacement of a CA (1.10). */
type Follow = (stream: AnyServerStream & { getPeer(): string }) => HolderStream | undefined;

function guarded(stream: AnyServerStream, open: () => void): void {
  stream.on("error", () => {});
  try {
    open();
    endOnLostAccess(stream);
  } catch (error) {
    stream.emit("error", toStatus(error));
  }
}

/** Once, however the stream ends. `ours`: by an error that this side raised. */
function onEnd(stream: AnyServerStream, end: (ours: boolean) => void): void {
  let ended = false;
  const once = (ours: boolean) => (): void => {
    if (ended) return;
    ended = true;
    end(ours);
  };
  stream.on("cancelled", once(false));
  stream.on("close", once(false));
  stream.on("error", once(true));
  stream.on("end", once(false));
}

function schedulerStream(stream: ServerDuplexStream<ReceivedCalls, Buffer>, doors: MasterDoors, log: Logger, follow: Follow): void {
  const outbox = encodedOutbox<{ bytes: Uint8Array }>(
    stream,
    (items) => encodeRepeated(1, items.map((item) => item.bytes)),
    (waiting) => {
      log.warn("a framework does not read its stream; closing it", { waiting });
      endWithError(stream, new MesarchError("exhausted", `the stream was not read: ${waiting} bytes were waiting`));
    },
  );
  const session = new SchedulerStream(
    doors.schedulers,
    {
      send: (item) => void outbox.push({ bytes: encoded(SchedulerItem, item) }),
      close: () => {
        outbox.flush();
        stream.end();
      },
    },
    requireCaller(stream),
  );
  follow(stream);
  stream.on("data", ({ calls, bytes }: ReceivedCalls) => stillHasAccess(stream) && readAfter(session.calls(calls, bytes, () => retainMessage(stream)), stream));
  onEnd(stream, (ours) => {
    session.closed(ours);
    outbox.close();
    stream.end();
  });
}

interface FencedItem {
  readonly bytes: Uint8Array;
  readonly fence: BatchFence;
}

const RENEW_CERTIFICATE = MasterMessage.encode({ body: { $case: "renewCertificate", value: {} } }).finish();
const NO_FENCE: BatchFence = { clusterId: "", epoch: undefined, session: 0 };

function agentStream(stream: ServerDuplexStream<SizedItems<AgentMessage>, Buffer>, doors: MasterDoors, log: Logger, follow: Follow): void {
  const outbox = encodedOutbox<FencedItem>(stream, packByFence, (waiting) => {
    log.warn("an agent does not read its stream; closing it", { waiting });
    endWithError(stream, new MesarchError("exhausted", `the stream was not read: ${waiting} bytes were waiting`));
  });
  const session = doors.agents.open({
    // An acknowledgement ends something, and rests on no launch that waits before it (3.17).
    send: (message, fence) => void outbox.push({ bytes: encoded(MasterMessage, message), fence }, message.body?.$case === "acknowledge"),
    whenIdle: (callback) => outbox.whenIdle(callback),
    close: () => {
      outbox.flush();
      stream.end();
    },
  }, requireCaller(stream));
  const holder = follow(stream);
  const requestRenewal = (): void => void outbox.push({ bytes: RENEW_CERTIFICATE, fence: NO_FENCE });
  stream.on("data", ({ items, size }: SizedItems<AgentMessage>) => {
    for (const { body } of items) if (body?.$case === "heldAuthority") holder?.report(body.value, requestRenewal);
    readAfter(session.messages(items, size), stream);
  });
  onEnd(stream, () => {
    session.closed();
    outbox.close();
    stream.end();
  });
}

/** Messages under one fence share a batch; the order is kept. */
function packByFence(items: FencedItem[]): Buffer[] {
  const batches: Buffer[] = [];
  for (let at = 0; at < items.length; ) {
    const fence = items[at]!.fence;
    let end = at + 1;
    while (end < items.length && items[end]!.fence === fence) end += 1;
    const prefix = encoded(MasterBatch, { ...fence, messages: [] });
    batches.push(encodeRepeated(4, items.slice(at, end).map((item) => item.bytes), prefix));
    at = end;
  }
  return batches;
}

function eventStream(stream: ServerWritableStream<EventsRequest, Buffer>, doors: MasterDoors): void {
  const outbox = encodedOutbox<{ bytes: Uint8Array }>(
    stream,
    (items) => encodeRepeated(1, items.map((item) => item.bytes)),
    (waiting) => endWithError(stream, new MesarchError("exhausted", `the stream was not read: ${waiting} bytes were waiting`)),
  );
  const end = doors.operators.subscribe(
    {
      send: (event) => void outbox.push({ bytes: encoded(OperatorEvent, event) }),
      whenIdle: (callback) => outbox.whenIdle(callback),
      close: () => {
        outbox.flush();
        stream.end();
      },
    },
    stream.request.snapshot,
    requireCaller(stream),
  );
  onEnd(stream, () => {
    end();
    outbox.close();
  });
}
