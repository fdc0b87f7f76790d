/** Reads an image by the OCI distribution protocol, from a registry or its mirrors, and retries temporary failures. */
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { StallError } from "./exchange.ts";
import { type Descriptor, digestOf, readDocument } from "./manifest.ts";
import { isDigest, type RegistryReference } from "../../core/model/images/image-reference.ts";
import { type ClientOptions, RegistryClient } from "./registry-client.ts";
import type { Endpoint } from "./registry-hosts.ts";
import { RetryBudget, TemporaryError } from "../util/retries.ts";
import { MAX_DOCUMENT_BYTES, type Source } from "./source.ts";

export interface RegistryOptions extends ClientOptions {
  readonly reference: RegistryReference;
  /** In the order in which they are tried. */
  readonly endpoints: readonly Endpoint[];
  /** If false, each endpoint is asked once. Default true. */
  readonly retries?: boolean | undefined;
}

const DOCUMENT_HEADERS = {
  accept: [
    ...["application/vnd.oci.image.index.v1+json", "application/vnd.oci.image.manifest.v1+json"],
    ...["application/vnd.docker.distribution.manifest.list.v2+json", "application/vnd.docker.distribution.manifest.v2+json"],
  ].join(", "),
};
/** A download that has advanced this far on its retry budget is resumed immediately, with a new one. */
const PROGRESS_BYTES = 64 * 1024;

interface Failure {
  readonly client: RegistryClient;
  readonly error: MesarchError;
}

export class RegistrySource implements Source {
  readonly #options: RegistryOptions;
  readonly #clients: readonly RegistryClient[];
  /** Endpoints whose last request failed are tried last, so that a broken mirror delays a pull only once. */
  readonly #failed = new Set<RegistryClient>();
  /** Endpoints that used up the stall timeout are skipped while there are others. */
  readonly #stalled = new Set<RegistryClient>();
  /** The endpoint that was last asked for each blob. */
  readonly #suppliers = new Map<string, RegistryClient>();

  constructor(options: RegistryOptions) {
    this.#options = options;
    this.#clients = options.endpoints.map((endpoint) => new RegistryClient(endpoint, options));
  }

  get name(): string {
    return this.#options.reference.registry;
  }

  get isIsolated(): boolean {
    return this.#clients.some((client) => client.isIsolated);
  }

  document(digest: string | undefined, signal: AbortSignal): Promise<Uint8Array> {
    const version = digest ?? this.#options.reference.version;
    return this.#retrying(version, signal, async (client) => {
      using response = await client.request({ method: "GET", path: `manifests/${version}`, headers: DOCUMENT_HEADERS }, signal);
      const bytes = await response.readBody(MAX_DOCUMENT_BYTES);
      if (bytes.length > MAX_DOCUMENT_BYTES) throw invalidResponse(client, "a manifest larger than 4 MiB");
      if (isDigest(version) && digestOf(bytes, version) !== version) throw invalidResponse(client, `a manifest that does not match ${version}`);
      // A mirror with a wrong path may serve a web page, and must then be skipped.
      if (client.endpoint.isMirror) readDocument(bytes);
      return bytes;
    });
  }

  /**
   * Returns the digest that the reference points to, by a HEAD request, which Docker Hub does not count as a pull. Returns undefined if
   * the registry refuses the request or names no digest: a GET then obtains the manifest, or the reason for the refusal.
   */
  async currentDigest(signal: AbortSignal): Promise<string | undefined> {
    const { version } = this.#options.reference;
    const head = async (client: RegistryClient): Promise<string | undefined> => {
      using response = await client.request({ method: "HEAD", path: `manifests/${version}`, headers: DOCUMENT_HEADERS }, signal);
      return response.header("docker-content-digest") ?? (isDigest(version) ? version : undefined);
    };
    return this.#retrying(version, signal, head).catch((error: unknown) => {
      if (!(error instanceof MesarchError) || error instanceof TemporaryError || error instanceof StallError) throw error;
      return undefined;
    });
  }

  /** Resumes an interrupted download, from any endpoint. */
  async *read({ digest, size }: Descriptor, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    let position = offset;
    let budget = new RetryBudget(this.#options.stallMs);
    let budgetStart = offset;
    while (position < size) {
      const failures: Failure[] = [];
      for (const client of this.#candidates(digest)) {
        this.#suppliers.set(digest, client);
        try {
          for await (const piece of download(client, digest, position, size, signal)) {
            position += piece.length;
            yield piece;
          }
          return;
        } catch (error) {
          failures.push(this.#recordFailure(client, error, signal));
          if (position === size) throw error;
        }
      }
      const wasInterrupted = failures.some(({ error }) => error instanceof TemporaryError || error instanceof StallError);
      if (wasInterrupted && position - budgetStart >= PROGRESS_BYTES) {
        budgetStart = position;
        budget = new RetryBudget(this.#options.stallMs);
        this.#stalled.clear();
      } else await this.#pauseOrThrow(failures, budget, signal);
    }
  }

  reportCorrupt({ digest }: Descriptor): void {
    const supplier = this.#suppliers.get(digest);
    if (supplier !== undefined) this.#failed.add(supplier);
  }

  /** No connection outlives its request. */
  async [Symbol.asyncDispose](): Promise<void> {}

  /** Tries each endpoint in turn, and repeats the round while a failure is temporary. */
  async #retrying<T>(version: string, signal: AbortSignal, attempt: (client: RegistryClient) => Promise<T>): Promise<T> {
    const budget = new RetryBudget(this.#options.stallMs);
    for (;;) {
      const failures: Failure[] = [];
      for (const client of this.#candidates(version)) {
        try {
          const result = await attempt(client);
          this.#failed.delete(client);
          return result;
        } catch (error) {
          failures.push(this.#recordFailure(client, error, signal));
        }
      }
      await this.#pauseOrThrow(failures, budget, signal);
    }
  }

  #candidates(version: string): RegistryClient[] {
    const capable = this.#clients.filter(({ endpoint }) => endpoint.capabilities.includes(isDigest(version) ? "pull" : "resolve"));
    if (capable.length === 0) throw new MesarchError("refused", `the hosts.toml of ${this.name} has no host with the capabilities pull and resolve`);
    const responsive = capable.filter((client) => !this.#stalled.has(client));
    return (responsive.length > 0 ? responsive : capable).toSorted((a, b) => Number(this.#failed.has(a)) - Number(this.#failed.has(b)));
  }

  #recordFailure(client: RegistryClient, error: unknown, signal: AbortSignal): Failure {
    signal.throwIfAborted();
    if (!(error instanceof MesarchError)) throw error;
    this.#failed.add(client);
    if (error instanceof StallError) this.#stalled.add(client);
    return { client, error };
  }

  async #pauseOrThrow(failures: readonly Failure[], budget: RetryBudget, signal: AbortSignal): Promise<void> {
    const requestedMs = failures.flatMap(({ error }) => (error instanceof TemporaryError ? [error.retryAfterMs] : []));
    const pauseMs = requestedMs.length > 0 && this.#options.retries !== false ? budget.nextPauseMs(Math.max(...requestedMs)) : undefined;
    if (pauseMs === undefined) throw summarize(failures);
    await delay(pauseMs, signal, this.#options.clock);
  }
}

async function* download(client: RegistryClient, digest: string, offset: number, size: number, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  using response = await client.request(
    { method: "GET", path: `blobs/${digest}`, headers: offset === 0 ? {} : { range: `bytes=${offset}-` } },
    signal,
  );
  // A server that ignores Range sends the blob from its start.
  let position = response.status === 206 ? offset : 0;
  for await (const piece of response.chunks()) {
    const fresh = piece.subarray(Math.max(0, offset - position));
    position += piece.length;
    if (position > size) throw invalidResponse(client, `more than the ${size} bytes of ${digest}`);
    if (fresh.length > 0) yield fresh;
    if (position === size) return;
  }
  throw new TemporaryError("unavailable", `${client.endpoint.name} sent only ${position} of the ${size} bytes of ${digest}`);
}

function invalidResponse({ endpoint }: RegistryClient, what: string): MesarchError {
  return new MesarchError("unavailable", `${endpoint.name} sent ${what}`);
}

/** Reports the error of the registry itself, followed by those of its mirrors. */
function summarize(failures: readonly Failure[]): MesarchError {
  const { error: main } = failures.find(({ client }) => !client.endpoint.isMirror) ?? failures[0]!;
  const others = failures.filter(({ error }) => error !== main).map(({ error }) => error.message);
  if (others.length > 0) main.message += `; mirrors: ${others.join("; ")}`;
  return main;
}
