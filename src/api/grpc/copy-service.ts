/** Serves snapshots and renewals of leases to other agents (21.1). */
import type { Server, ServerUnaryCall, ServerWritableStream } from "@grpc/grpc-js";
import type { CopySource, FetchAnswer, FetchRequest, RenewAnswer, RenewRequest } from "../../core/interfaces/copy-transport.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { COPY_MESSAGES } from "../../core/model/volumes/copy-labels.ts";
import { abortable, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import {
  type CopyServiceServer,
  CopyServiceService,
  type FetchSnapshotRequest,
  type RenewLeaseRequest,
  type SnapshotPart,
} from "../../wire/gen/mesarch/v1/copies.ts";
import { endOnLostAccess, requireCaller } from "./authentication.ts";
import { endWithError } from "./end-stream.ts";
import { toStatus } from "./status.ts";

const PART_BYTES = 256 * 1024;
/** For a caller that stays connected, but reads nothing. */
const WRITE_TIMEOUT_MS = 120_000;

export interface CopyServiceOptions {
  /** Returns undefined while the agent is starting. */
  readonly source: () => CopySource | undefined;
  /** Throws unless the caller may call. */
  readonly authorize: (caller: Caller) => void;
}

export function serveCopies(server: Server, options: CopyServiceOptions, clock: Clock): void {
  const implementation: CopyServiceServer = {
    fetchSnapshot: (call) => void fetchSnapshot(call, options, clock),
    renewLease: (call, answer) =>
      void renewLease(call, options).then(
        (response) => answer(null, response),
        (error: unknown) => answer(toStatus(error)),
      ),
  };
  server.addService(CopyServiceService, implementation);
}

async function fetchSnapshot(
  call: ServerWritableStream<FetchSnapshotRequest, SnapshotPart>,
  options: CopyServiceOptions,
  clock: Clock,
): Promise<void> {
  const gone = new AbortController();
  for (const event of ["cancelled", "error"]) call.on(event, () => gone.abort(new MesarchError("cancelled", "the caller is gone")));
  const write = async (part: SnapshotPart): Promise<void> => {
    using deadline = withDeadline(gone.signal, WRITE_TIMEOUT_MS, clock);
    deadline.signal.throwIfAborted();
    await abortable(new Promise((resolve) => call.write(part, resolve)), deadline.signal);
  };
  const send = async (answer: FetchAnswer, data: AsyncIterable<Uint8Array>): Promise<void> => {
    const set = answer.set && { ...answer.set, snapshots: [...answer.set.snapshots], ancestry: [...(answer.set.ancestry ?? [])] };
    await write({ answer: { ...answer, set }, data: new Uint8Array() });
    for await (const chunk of data) {
      for (let at = 0; at === 0 || at < chunk.length; at += PART_BYTES) await write({ data: chunk.subarray(at, at + PART_BYTES) });
    }
  };
  try {
    const source = admit(call, options, "fetchRequest");
    const { kind, principal } = requireCaller(call);
    const request = { ...call.request, caller: kind === "agent" ? principal : undefined } as FetchRequest;
    if (call.cancelled) return;
    endOnLostAccess(call);
    if (request.purpose !== "round") requireCaller(call).audit?.("fetchSnapshot", { purpose: request.purpose, source: request.source }, 200);
    await source.fetch(request, send, gone.signal);
    call.end();
  } catch (error) {
    if (!gone.signal.aborted) endWithError(call, error, clock);
  }
}

async function renewLease(call: ServerUnaryCall<RenewLeaseRequest, unknown>, options: CopyServiceOptions): Promise<RenewAnswer> {
  return admit(call, options, "renewRequest").renew(call.request as RenewRequest, new AbortController().signal);
}

function admit(
  call: Pick<ServerUnaryCall<unknown, unknown>, "metadata" | "request">,
  options: CopyServiceOptions,
  kind: keyof typeof COPY_MESSAGES,
): CopySource {
  options.authorize(requireCaller(call));
  const invalid = COPY_MESSAGES[kind](call.request);
  if (invalid !== undefined) throw new MesarchError("invalid", `the request has no valid "${invalid.slice(1)}"`);
  const source = options.source();
  if (source === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
  return source;
}
