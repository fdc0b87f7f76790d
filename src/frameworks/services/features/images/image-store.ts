/** The image store of one instance, through all its terms and the times between them (section 23). */
import type { ApiClient } from "../../../../sdk/index.ts";
import type { AgentEndpoint, PeerEndpoint } from "../../../common/framework.ts";
import type { App } from "../../definitions/app.ts";
import { Coordinator, type Definitions } from "./coordinator.ts";
import { agentEndpointOf, type NeedsImage, peerEndpointsOf } from "./store-endpoints.ts";
import type { JobImages } from "./job-images.ts";
import { Replica, type ReplicaOptions } from "./replica.ts";
import { followActive, type SendSync, SYNC_PATH, type SyncResponse } from "./standby.ts";
import { Uploads } from "./uploads.ts";
import { imageWarning } from "./views.ts";

export interface ImageStoreOptions extends Omit<ReplicaOptions, "read"> {
  readonly bytesPerOwner: number;
  /** The framework's own principal. */
  readonly principal: string;
  readonly needsImage: NeedsImage;
  /** Calls the other instances. Its timeout must exceed `POLL_MS`. */
  readonly peers: Pick<ApiClient, "call" | "read">;
}

export class ImageStore implements AsyncDisposable {
  readonly replica: Replica;
  readonly agentEndpoint: AgentEndpoint;
  readonly peerEndpoints: readonly PeerEndpoint[];
  readonly #options: ImageStoreOptions;
  #coordinator: Coordinator | undefined;
  #following: AbortController | undefined;
  #isClosed: boolean = false;

  static async open(options: ImageStoreOptions): Promise<ImageStore> {
    const store = new ImageStore(options);
    await store.replica.start();
    return store;
  }

  private constructor(options: ImageStoreOptions) {
    this.#options = options;
    this.replica = new Replica({ ...options, read: (url, path, signal) => options.peers.read(url, { path, signal }) });
    this.agentEndpoint = agentEndpointOf(this.replica, options.principal, options.needsImage);
    this.peerEndpoints = peerEndpointsOf(this.replica, () => this.#coordinator);
  }

  /** Follows the active instance. `url` is that of this one. */
  standBy(url: string): void {
    if (this.#isClosed) return;
    const send: SendSync = async (body, signal) => {
      const reply = await this.#options.peers.call({ method: "POST", path: SYNC_PATH, body, signal });
      return reply.body as SyncResponse;
    };
    this.#following = new AbortController();
    void followActive(this.replica, url, send, this.#following.signal);
  }

  /** Coordinates the instances until the signal ends the term. */
  lead(url: string, definitions: Definitions, jobImages: JobImages, signal: AbortSignal): Uploads {
    const { log, bytesPerOwner } = this.#options;
    const coordinator = new Coordinator({ replica: this.replica, definitions, jobImages, url, log, signal });
    if (!signal.aborted) {
      this.#following?.abort();
      this.#coordinator = coordinator;
      signal.addEventListener("abort", () => this.#endTerm(url), { once: true });
    }
    return new Uploads(coordinator, bytesPerOwner);
  }

  warningFor(owner: string, app: App): string | undefined {
    return this.#coordinator && imageWarning(this.#coordinator, owner, app);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    this.#following?.abort();
    await this.replica[Symbol.asyncDispose]();
  }

  #endTerm(url: string): void {
    this.#coordinator = undefined;
    this.standBy(url);
  }
}
