/** Sends the parts of an image that the cluster lacks. uploaded-images.ts describes the calls. */
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { type Descriptor, digestOf } from "../../agent/images/manifest.ts";
import { IMAGES_PATH, MAX_PART_BYTES, type MissingResponse, type StoredImage } from "../../core/model/images/uploaded-images.ts";
import type { ApiClient } from "../../sdk/delegation/api-client.ts";
import { delay } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { errorTable, MesarchError } from "../../util/base/errors.ts";
import { measuredSize } from "../output/render.ts";
import type { ImageFile } from "./image-file.ts";

export interface UploadOptions {
  readonly api: Pick<ApiClient, "call">;
  /** The id of a service that will use the image. */
  readonly service: string;
  /** The image has been uploaded for another service, which usually has the same owner. */
  readonly isRepeated?: boolean;
  readonly note: (line: string) => void;
  readonly signal: AbortSignal;
  readonly clock?: Clock;
}

/** A part must cross a slow uplink within the timeout of a call, so its size follows the measured speed. */
const FIRST_PART_BYTES = 256 * 1024;
const PART_MS = 1_000;
const PROGRESS_MS = 3_000;
const RETRY_MS = 500;
/** Attempts in a row that get no further. */
const MAX_ATTEMPTS = 5;
/** The wait for a second host is this long, and a second more for each `COPY_BYTES_PER_SECOND`. */
const COPY_WAIT_MS = 30_000;
const COPY_BYTES_PER_SECOND = 5 * 1024 * 1024;

export async function askMissing({ api, service, signal }: Omit<UploadOptions, "note">, blobs: readonly Descriptor[]): Promise<MissingResponse> {
  const body = { blobs: blobs.map(({ digest, size }) => ({ digest, size })) };
  const path = `${IMAGES_PATH}/missing?${new URLSearchParams({ service })}`;
  return (await api.call({ method: "POST", path, body, isIdempotent: true, signal })).body as MissingResponse;
}

/** Resolves when the image is on two hosts, or after a warning that it is not. */
export function upload(image: ImageFile, options: UploadOptions): Promise<void> {
  return new Upload(image, options).run();
}

class Upload {
  readonly #image: ImageFile;
  readonly #options: UploadOptions;
  readonly #clock: Clock;
  /** An image can have the same layer twice. */
  readonly #blobs: ReadonlyMap<string, Descriptor>;
  readonly #totalBytes: number;
  #sentBytes = 0;
  #missingBytes = Infinity;
  #partBytes = FIRST_PART_BYTES;
  #notedAt: number;

  constructor(image: ImageFile, options: UploadOptions) {
    this.#image = image;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#blobs = new Map(image.blobs.map((blob) => [blob.digest, blob]));
    this.#totalBytes = this.#blobs.values().reduce((sum, { size }) => sum + size, 0);
    this.#notedAt = this.#clock.now();
  }

  /** After a takeover of the framework, the new instance may lack what its predecessor received. */
  async run(): Promise<void> {
    let leastMissing = Infinity;
    for (let attempt = 1; ; attempt += 1) {
      try {
        await this.#sendMissing();
        return await this.#commit();
      } catch (error) {
        if (this.#missingBytes < leastMissing) [leastMissing, attempt] = [this.#missingBytes, 1];
        const isTemporary = error instanceof MesarchError && ["conflict", "unavailable", "timed_out"].includes(error.code);
        if (!isTemporary || attempt >= MAX_ATTEMPTS) throw error;
        if (errorTable[error.code].retryable) this.#options.note(`the upload is interrupted: ${error.message}`);
        this.#partBytes = FIRST_PART_BYTES;
        await this.#pause();
      }
    }
  }

  async #sendMissing(): Promise<void> {
    const response = await askMissing(this.#options, [...this.#blobs.values()]);
    for (const warning of response.warnings) this.#options.note(`warning: ${warning}`);
    const missing = response.missing.map(({ digest, offset }) => ({ blob: this.#blobs.get(digest)!, offset }));
    this.#missingBytes = missing.reduce((sum, { blob, offset }) => sum + blob.size - offset, 0);
    for (const { blob, offset } of missing) await this.#sendBlob(blob, offset);
  }

  async #sendBlob(blob: Descriptor, start: number): Promise<void> {
    let offset = start;
    let pending = Buffer.alloc(0);
    const sendPart = async (): Promise<void> => {
      const part = pending.subarray(0, this.#partBytes);
      await this.#sendPart(blob, offset, part);
      offset += part.length;
      pending = pending.subarray(part.length);
    };
    for await (const chunk of this.#image.read(blob, start, this.#options.signal)) {
      pending = Buffer.concat([pending, chunk]);
      while (pending.length > this.#partBytes) await sendPart();
    }
    // The last part completes the blob, even if it is empty.
    do await sendPart();
    while (pending.length > 0);
    if (offset !== blob.size) throw new MesarchError("invalid", "the image's archive is truncated", { remedy: "Save the image again." });
  }

  async #sendPart({ digest, size, mediaType }: Descriptor, offset: number, part: Uint8Array): Promise<void> {
    const { api, service, signal, note } = this.#options;
    const startedAt = this.#clock.now();
    const compressed = /gzip$|zstd$/.test(mediaType) ? part : await promisify(gzip)(part, { level: 1 });
    const isSmaller = compressed.length < part.length;
    const query = new URLSearchParams({ service, size: String(size), offset: String(offset), ...(isSmaller && { encoding: "gzip" }) });
    await api.call({ method: "PUT", path: `${IMAGES_PATH}/blobs/${digest}?${query}`, body: isSmaller ? compressed : part, signal });
    const now = this.#clock.now();
    const isQuick = now - startedAt < PART_MS;
    this.#partBytes = Math.min(MAX_PART_BYTES, Math.max(FIRST_PART_BYTES, isQuick ? this.#partBytes * 2 : this.#partBytes / 2));
    this.#sentBytes += part.length;
    this.#missingBytes -= part.length;
    if (now - this.#notedAt < PROGRESS_MS || this.#missingBytes === 0) return;
    this.#notedAt = now;
    note(`uploading, ${measuredSize(this.#sentBytes)} of ${measuredSize(this.#sentBytes + this.#missingBytes)}`);
  }

  async #commit(): Promise<void> {
    const { api, service, signal, note } = this.#options;
    const { manifest } = this.#image;
    const path = `${IMAGES_PATH}/manifests/${digestOf(manifest)}?${new URLSearchParams({ service })}`;
    const deadline = this.#clock.now() + COPY_WAIT_MS + (1_000 * this.#totalBytes) / COPY_BYTES_PER_SECOND;
    this.#notedAt = this.#clock.now();
    for (;;) {
      const { hosts, wantedHosts, obstacle } = (await api.call({ method: "PUT", path, body: manifest, signal })).body as StoredImage;
      if (this.#options.isRepeated === true && this.#sentBytes === 0) return;
      const total = measuredSize(this.#totalBytes);
      const result = this.#sentBytes === 0 ? `the cluster has it already (${total})` : `uploaded ${measuredSize(this.#sentBytes)} of ${total}`;
      if (hosts >= wantedHosts) return note(`${result}, stored on ${hosts} ${hosts === 1 ? "host" : "hosts"}`);
      if (obstacle !== undefined || this.#clock.now() >= deadline) {
        return note(`${result}; warning: only one host has it so far: ${obstacle ?? "the copy is slow"}. See mesarch service images.`);
      }
      if (this.#clock.now() - this.#notedAt >= PROGRESS_MS) {
        this.#notedAt = Infinity;
        note("waiting for a copy on a second host");
      }
      await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return delay(RETRY_MS, this.#options.signal, this.#clock);
  }
}
