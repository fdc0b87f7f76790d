/** Reads a pinned image from other agents that have run it, and from its registry whatever they do not deliver. */
import type { BlobRequest, ReadPeerBlob } from "../../core/interfaces/images.ts";
import { anySignal, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Descriptor, digestOf } from "./manifest.ts";
import { MAX_DOCUMENT_BYTES, type Source } from "./source.ts";

export interface PeerSourceOptions extends Pick<BlobRequest, "image" | "proof" | "agentProof"> {
  /** The digest that the image is pinned to. */
  readonly digest: string;
  /** Is offered to a peer that does not accept `proof`. */
  readonly isolatedProof: string;
  readonly peers: readonly string[];
  readonly readPeer: ReadPeerBlob;
  readonly registry: Source;
  readonly clock: Clock;
}

/** All peers are asked together, so dead ones delay a pull only if no other has the image. */
const DOCUMENT_TIMEOUT_MS = 3_000;

export class PeerSource implements Source {
  readonly #options: PeerSourceOptions;
  /** Those that have not failed. The one that answered first is first. */
  #peers: readonly string[];
  readonly #suppliers = new Map<string, string>();
  /** The peers that have the image from an isolated registry. */
  readonly #isolated = new Set<string>();

  constructor(options: PeerSourceOptions) {
    this.#options = options;
    this.#peers = options.peers;
  }

  get name(): string {
    return this.#options.registry.name;
  }

  get isIsolated(): boolean {
    return this.#isolated.size > 0 || this.#options.registry.isIsolated === true;
  }

  async document(digest: string | undefined, signal: AbortSignal): Promise<Uint8Array> {
    const { clock, registry } = this.#options;
    const answered = new AbortController();
    using deadline = withDeadline(signal, DOCUMENT_TIMEOUT_MS, clock);
    using combined = anySignal([deadline.signal, answered.signal]);
    const attempts = this.#peers.map(async (peer) => ({
      peer,
      bytes: await this.#findDocument(peer, digest ?? this.#options.digest, combined.signal),
    }));
    const first = await Promise.any(attempts).catch(() => undefined);
    answered.abort();
    this.#peers = first === undefined ? [] : [...new Set([first.peer, ...this.#peers])];
    return first?.bytes ?? registry.document(digest, signal);
  }

  /** The next source continues where the last one stopped. */
  async *read(blob: Descriptor, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const { image, agentProof, readPeer, registry } = this.#options;
    let position = offset;
    for (const peer of this.#peers) {
      if (position === blob.size) return;
      this.#suppliers.set(blob.digest, peer);
      const proof = this.#isolated.has(peer) ? this.#options.isolatedProof : this.#options.proof;
      try {
        for await (const chunk of readPeer(peer, { image, proof, agentProof, digest: blob.digest, offset: position }, signal)) {
          if (position + chunk.length > blob.size) break;
          position += chunk.length;
          yield chunk;
        }
      } catch {
        signal.throwIfAborted();
      }
      if (position < blob.size) this.#drop(peer);
    }
    if (position < blob.size) yield* registry.read(blob, position, signal);
  }

  reportCorrupt(blob: Descriptor): void {
    const supplier = this.#suppliers.get(blob.digest);
    if (supplier !== undefined) this.#drop(supplier);
    this.#options.registry.reportCorrupt?.(blob);
  }

  #drop(peer: string): void {
    this.#peers = this.#peers.filter((other) => other !== peer);
  }

  async #findDocument(peer: string, digest: string, signal: AbortSignal): Promise<Uint8Array> {
    const { proof, isolatedProof } = this.#options;
    try {
      return await this.#readDocument(peer, digest, proof, signal);
    } catch {
      const bytes = await this.#readDocument(peer, digest, isolatedProof, signal);
      signal.throwIfAborted();
      this.#isolated.add(peer);
      return bytes;
    }
  }

  async #readDocument(peer: string, digest: string, proof: string, signal: AbortSignal): Promise<Uint8Array> {
    const { image, agentProof, readPeer } = this.#options;
    const chunks: Uint8Array[] = [];
    let size = 0;
    for await (const chunk of readPeer(peer, { image, proof, agentProof, digest, offset: 0 }, signal)) {
      size += chunk.length;
      if (size > MAX_DOCUMENT_BYTES) break;
      chunks.push(chunk);
    }
    const bytes = Buffer.concat(chunks);
    if (digestOf(bytes, digest) !== digest) throw new MesarchError("unavailable", `${peer} sent a manifest that does not match ${digest}`);
    return bytes;
  }
}
