/** Reads an uploaded image from the instances of the services framework (section 23). */
import type { ServicesApi } from "../../core/interfaces/services-api.ts";
import type { Reference } from "../../core/model/images/image-reference.ts";
import { IMAGE_BLOBS_PATH, isUploadDigest, UPLOADS_HOST } from "../../core/model/images/uploaded-images.ts";
import { delay } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { untilStalled } from "../../util/async/stalls.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { type Descriptor, digestOf } from "./manifest.ts";
import { MAX_DOCUMENT_BYTES, type Source } from "./source.ts";

export interface UploadOptions {
  readonly services: ServicesApi;
  /** The principal whose task needs the image. */
  readonly owner: string;
  readonly digest: string;
  readonly clock?: Clock | undefined;
}

const STALL_MS = 30_000;
/** The pauses between the rounds in which no instance delivered anything. They cover a restart of the only instance. */
const PAUSES_MS = [250, 1_000, 2_000, 4_000, 8_000];

export function isUpload(reference: Reference): boolean {
  return reference.kind === "registry" && reference.registry === UPLOADS_HOST;
}

/** Throws `invalid` for a reference without a digest. */
export function uploadDigest(reference: Reference): string {
  if (reference.kind === "registry" && isUploadDigest(reference.version)) return reference.version;
  throw new MesarchError("invalid", "an uploaded image must be named with its digest", { remedy: "mesarch service images -o wide shows it." });
}

export class UploadedSource implements Source, AsyncDisposable {
  readonly name: string;
  readonly #options: UploadOptions;
  /** The instances that have failed, in that order. They are tried last. */
  readonly #failed: Set<string> = new Set();
  /** Spreads the agents over the instances. */
  readonly #rotation: number = Math.random();

  constructor(options: UploadOptions) {
    // Downloads with the same name are merged, so it must differ between owners.
    this.name = options.owner === "" ? "the cluster's image store" : `the image store of '${options.owner}'`;
    this.#options = options;
  }

  /** The store has no indexes, so there is one document. */
  async document(_digest: string | undefined, signal: AbortSignal): Promise<Uint8Array> {
    const { digest } = this.#options;
    const chunks = await Array.fromAsync(this.#read(digest, 0, MAX_DOCUMENT_BYTES, signal));
    const bytes = Buffer.concat(chunks);
    if (digestOf(bytes) !== digest) throw new MesarchError("unavailable", `${this.name} sent a manifest that does not match its digest`);
    return bytes;
  }

  read({ digest, size }: Descriptor, offset: number, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return this.#read(digest, offset, size, signal);
  }

  /** An instance that has sent a damaged blob removes it, so the next attempt gets another copy. */
  reportCorrupt(): void {}

  async [Symbol.asyncDispose](): Promise<void> {}

  /** Continues with another instance where one has stopped. */
  async *#read(digest: string, start: number, maxBytes: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const { services, owner, clock = systemClock } = this.#options;
    let offset = start;
    for (let round = 0; ; round += 1) {
      const failures: MesarchError[] = [];
      for (const instance of this.#instances()) {
        const path = `${IMAGE_BLOBS_PATH}/${digest}?${new URLSearchParams({ owner, offset: String(offset) })}`;
        const open = (watched: AbortSignal): AsyncIterable<Uint8Array> => services.read(instance, { method: "GET", path, signal: watched });
        try {
          for await (const chunk of untilStalled(open, STALL_MS, signal, clock)) {
            if (offset + chunk.length > maxBytes) throw new MesarchError("unavailable", `${instance} sent more than ${maxBytes} bytes`);
            offset += chunk.length;
            round = 0;
            yield chunk;
          }
          return;
        } catch (error) {
          signal.throwIfAborted();
          failures.push(toMesarchError(error));
          this.#failed.delete(instance);
          this.#failed.add(instance);
        }
      }
      const problem = failures.find(({ code }) => code !== "not_found");
      if (failures.length > 0 && problem === undefined) throw this.#notFound();
      if (round === PAUSES_MS.length) throw this.#unreachable(failures, problem);
      await delay(PAUSES_MS[round]!, signal, clock);
    }
  }

  #instances(): string[] {
    const all = this.#options.services.instances();
    const first = Math.floor(this.#rotation * all.length);
    const failed = [...this.#failed];
    return [...all.slice(first), ...all.slice(0, first)].sort((a, b) => failed.indexOf(a) - failed.indexOf(b));
  }

  #notFound(note: string = ""): MesarchError {
    return new MesarchError("not_found", `it is not in ${this.name}${note}`, { remedy: "Apply the file that builds it or names its archive again." });
  }

  #unreachable(failures: readonly MesarchError[], problem: MesarchError | undefined): MesarchError {
    const reason = problem?.message ?? "the leader lists no instance of the services framework";
    if (failures.some(({ code }) => code === "not_found")) return this.#notFound(`, unless an instance that failed has it: ${reason}`);
    return new MesarchError("unavailable", `cannot read from ${this.name}: ${reason}`, {
      remedy: "Check that the services framework runs, and that this agent can reach its API port.",
    });
  }
}
