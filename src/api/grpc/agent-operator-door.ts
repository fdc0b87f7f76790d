/** The agent's gRPC server: serves operators the output and files of its tasks, signals them, and ends the agent for a drill. */
import { Metadata, type ServerUnaryCall, type ServerWritableStream } from "@grpc/grpc-js";
import type { AgentAccess } from "../agent/agent-access.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import type { DrillFaults } from "../../core/interfaces/drill-faults.ts";
import type { TaskLogs } from "../../core/interfaces/task-logs.ts";
import { type AgentOperatorServiceServer, AgentOperatorServiceService, type SignalTaskRequest } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import { requireCaller, endOnLostAccess } from "./authentication.ts";
import { endWithError } from "./end-stream.ts";
import { openServer } from "./listen.ts";
import { LogReaders } from "../agent/log-readers.ts";
import { toStatus } from "./status.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import type { TaskOperations } from "../../core/interfaces/task-operations.ts";
import { type CopyServiceOptions, serveCopies } from "./copy-service.ts";
import { serveHealth } from "./health-service.ts";
import { type ImageServiceOptions, serveImages } from "./image-service.ts";
import { encodeLogChunk } from "../../wire/log-chunk.ts";

const readLog = { ...AgentOperatorServiceService.readLog, responseSerialize: encodeLogChunk };
const readFile = { ...AgentOperatorServiceService.readFile, responseSerialize: encodeLogChunk };

export interface AgentDoorOptions {
  /** Address to bind; default all. */
  readonly host?: string;
  /** 0: any that is free. */
  readonly port: number;
  readonly logs: TaskLogs;
  /** If absent, files and signals are not served. */
  readonly tasks?: TaskOperations;
  /** If absent, other agents get no snapshots. */
  readonly copies?: CopyServiceOptions;
  /** If absent, no tags are resolved, and other agents get no images. */
  readonly images?: ImageServiceOptions;
  /** If absent, the server has no probes. */
  readonly readiness?: () => Readiness;
  /** Absent: everybody may do everything. */
  readonly access?: Pick<AgentAccess, "authorizeLogRead" | "authorizeSignal" | "authorizeDrill"> | undefined;
  /** Undefined: nobody may end this agent. */
  readonly drills: DrillFaults | undefined;
  /** Absent: nobody is asked who it is, and connections are plain. */
  readonly security?: ServerSecurity | undefined;
  readonly clock?: Clock;
}

export interface AgentDoor extends AsyncDisposable {
  /** The port it listens on. */
  readonly port: number;
}

/** Rejects with `unavailable` when the port is taken. */
export async function openAgentDoor(options: AgentDoorOptions): Promise<AgentDoor> {
  const { clock = systemClock } = options;
  const readers = new LogReaders(clock);
  const { logs, tasks, access, readiness } = options;
  const implementation: Partial<AgentOperatorServiceServer> = {
    readLog: (call) => void serve(call, (signal) => logs.read(call.request, signal), access, readers, clock),
    ...(tasks && {
      listFiles: (call) => void serve(call, () => tasks.listFiles(call.request), access, readers, clock),
      readFile: (call) => void serve(call, () => tasks.readFile(call.request), access, readers, clock),
      signalTask: (call, answer) =>
        void signalTask(call, tasks, access).then(
          () => answer(null, {}),
          (error: unknown) => answer(toStatus(error)),
        ),
    }),
    crash: (call, answer) => {
      try {
        options.access?.authorizeDrill(requireCaller(call));
        const { drills } = options;
        if (drills === undefined) throw drillsRefused();
        // Nobody can tell it afterwards.
        requireCaller(call).audit?.("crash", undefined, 200);
        const reported = requireCaller(call).reportChange?.({ action: "drill.crash", subject: "" });
        if (reported === undefined) drills.crash();
        else void reported.then(() => drills.crash());
      } catch (error) {
        answer(toStatus(error));
      }
    },
  };
  const address = hostPort(options.host ?? "0.0.0.0", options.port);
  const { port, close } = await openServer(address, options.security, (server) => {
    server.addService({ ...AgentOperatorServiceService, readLog, readFile }, implementation as AgentOperatorServiceServer);
    if (options.copies !== undefined) serveCopies(server, options.copies, clock);
    if (options.images !== undefined) serveImages(server, options.images, clock);
    if (readiness !== undefined) serveHealth(server, readiness, clock);
  });
  return { port, [Symbol.asyncDispose]: async () => close() };
}

function drillsRefused(): MesarchError {
  return new MesarchError("refused", "this agent does not allow drills: it was started without --allow-drills", {
    remedy: "Start it with --allow-drills and under a supervisor that restarts it.",
  });
}

async function signalTask(
  call: ServerUnaryCall<SignalTaskRequest, unknown>,
  tasks: TaskOperations,
  access: AgentDoorOptions["access"],
): Promise<void> {
  const caller = requireCaller(call);
  access?.authorizeSignal(caller, call.request.launchId);
  await tasks.signal(call.request);
  caller.audit?.("signalTask", call.request, 200);
  void caller.reportChange?.({ action: "task.signal", subject: "", task: call.request.launchId });
}

/** Streams from a task's sandbox, no faster than the caller reads. */
async function serve<T>(
  call: ServerWritableStream<{ readonly launchId: string }, T>,
  read: (signal: AbortSignal) => AsyncIterable<T>,
  access: AgentDoorOptions["access"],
  readers: LogReaders,
  clock: Clock,
): Promise<void> {
  try {
    await access?.authorizeLogRead(requireCaller(call), call.request.launchId);
  } catch (error) {
    return void call.emit("error", toStatus(error));
  }
  if (call.cancelled) return;
  using reader = readers.admit(consumerOf(requireCaller(call)));
  let gone = false;
  const leave = (): void => {
    gone = true;
    reader.end(undefined);
  };
  call.on("cancelled", leave);
  call.on("error", leave);
  endOnLostAccess(call);
  // At once: the first output of a followed task may come after hours, and the reader wants to know that it was heard.
  call.sendMetadata(new Metadata());
  try {
    for await (const chunk of read(reader.signal)) await reader.take((taken) => call.write(chunk, taken));
    call.end();
  } catch (thrown) {
    if (!gone) endWithError(call, thrown, clock);
  }
}
