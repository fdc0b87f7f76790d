/** Resolves tags for frameworks, and serves the blobs of images to other agents. */
import type { Server, ServerUnaryCall, ServerWritableStream } from "@grpc/grpc-js";
import type { Images } from "../../core/interfaces/images.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import type { NetworkIdentity } from "../../core/model/network/network-policy.ts";
import { abortable, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { Shares } from "../../util/base/shares.ts";
import {
  type ImageBlobPart,
  type ImageServiceServer,
  ImageServiceService,
  type ReadImageBlobRequest,
  type ResolveImageRequest,
  type ResolveImageResponse,
} from "../../wire/gen/mesarch/v1/images.ts";
import { endOnLostAccess, requireCaller } from "./authentication.ts";
import { endWithError } from "./end-stream.ts";
import { toStatus } from "./status.ts";

const PART_BYTES = 256 * 1024;
const WRITE_TIMEOUT_MS = 120_000;
const RESOLVE_TIMEOUT_MS = 10_000;
/** The calls that may be open at a time. The services framework resolves for all its tenants, so a caller has no fixed limit beside its share. */
const LIMITS = { resolutions: 128, reads: 64 } as const;

export interface ImageServiceOptions {
  /** Returns undefined while the agent is starting, and if it runs no containers. */
  readonly images: () => Pick<Images, "resolve" | "readBlob"> | undefined;
  /** Whether the leader lists this principal as that of the services framework. By default none is. */
  readonly isServices?: (principal: string) => boolean;
  /** These throw unless the caller may call. */
  readonly authorizeResolve: (caller: Caller) => void;
  readonly authorizeRead: (caller: Caller) => void;
}

export function serveImages(server: Server, options: ImageServiceOptions, clock: Clock): void {
  const service = new ImageCalls(options, clock);
  const implementation: ImageServiceServer = {
    resolveImage: (call, answer) =>
      void service.resolve(call).then(
        (response) => answer(null, response),
        (error: unknown) => answer(toStatus(error)),
      ),
    readImageBlob: (call) => void service.read(call),
  };
  server.addService(ImageServiceService, implementation);
}

class ImageCalls {
  readonly #options: ImageServiceOptions;
  readonly #clock: Clock;
  readonly #resolutions = new Shares(LIMITS.resolutions);
  readonly #reads = new Shares(LIMITS.reads);

  constructor(options: ImageServiceOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
  }

  async resolve(call: ServerUnaryCall<ResolveImageRequest, ResolveImageResponse>): Promise<ResolveImageResponse> {
    const caller = requireCaller(call);
    this.#options.authorizeResolve(caller);
    using _slot = admit(this.#resolutions, caller);
    const gone = new AbortController();
    call.on("cancelled", () => gone.abort());
    using deadline = withDeadline(gone.signal, RESOLVE_TIMEOUT_MS, this.#clock);
    try {
      const { reference, credentials } = call.request;
      const tenant = this.#tenantOf(caller, call.request);
      return {
        digest: await this.#options.images()?.resolve({ reference, credentials, ...(tenant && { tenant }) }, deadline.signal),
        isUnreachable: false,
      };
    } catch (error) {
      const { code, message } = toMesarchError(error);
      return { error: message, isUnreachable: code !== "refused" && code !== "not_found" && code !== "invalid" };
    }
  }

  async read(call: ServerWritableStream<ReadImageBlobRequest, ImageBlobPart>): Promise<void> {
    const gone = new AbortController();
    for (const event of ["cancelled", "error"]) call.on(event, () => gone.abort(new MesarchError("cancelled", "the caller is gone")));
    try {
      const caller = requireCaller(call);
      this.#options.authorizeRead(caller);
      const images = this.#options.images();
      if (images === undefined) throw new MesarchError("not_found", "this agent has no images");
      if (call.cancelled) return;
      using _slot = admit(this.#reads, caller);
      endOnLostAccess(call);
      for await (const chunk of images.readBlob(call.request, gone.signal)) {
        for (let at = 0; at < chunk.length; at += PART_BYTES) {
          using deadline = withDeadline(gone.signal, WRITE_TIMEOUT_MS, this.#clock);
          await abortable(new Promise((resolve) => call.write({ data: chunk.subarray(at, at + PART_BYTES) }, resolve)), deadline.signal);
        }
      }
      call.end();
    } catch (error) {
      if (!gone.signal.aborted) endWithError(call, error, this.#clock);
    }
  }

  /** An admin has the identity of the host, and so has every caller of a cluster without authentication (25.7). */
  #tenantOf({ kind, principal }: Caller, { owner, project }: ResolveImageRequest): NetworkIdentity | undefined {
    if (kind === undefined || kind === "admin") return undefined;
    const mayName = kind === "framework" && this.#options.isServices?.(principal) === true;
    return mayName && owner ? { owner, groups: project === undefined ? [] : [project] } : { owner: principal, groups: [] };
  }
}

function admit(shares: Shares, caller: Caller): Disposable {
  const consumer = consumerOf(caller);
  if (!shares.tryAcquire(consumer)) throw new MesarchError("exhausted", "this agent serves too many requests for images; try again");
  return { [Symbol.dispose]: () => shares.release(consumer) };
}
