/** Calls the API of the services framework at the addresses that the leader lists (22.4). */
import type { IncomingMessage } from "node:http";
import type { MasterDialer } from "../../core/interfaces/master-links.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import type { ServicesApi, ServicesRequest } from "../../core/interfaces/services-api.ts";
import { NotConnected, readReply, replyError } from "../../security/api-connection.ts";
import { sendToActive } from "../../security/api-instances.ts";
import { anySignal } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { MasterBatch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { ServicesInstance } from "../../wire/gen/mesarch/v1/service_dns.ts";

const MAX_REPLY_BYTES = 16 * 1024 * 1024;
const MAX_ERROR_BYTES = 64 * 1024;

export class ServicesClient implements ServicesApi {
  readonly #material: () => TlsMaterial | undefined;
  #instances: readonly ServicesInstance[] = [];
  #activeUrl: string | undefined;
  /** Fires at a takeover, because the connections to a frozen instance or a dead host stay open. */
  #takeover = new AbortController();

  /** `material` returns the agent's identity, if it has one. */
  constructor(material: () => TlsMaterial | undefined) {
    this.#material = material;
  }

  /** Applies a list from the leader. */
  announce(instances: readonly ServicesInstance[]): void {
    this.#instances = instances;
    const activeUrl = instances.find(({ isActive }) => isActive)?.url;
    if (activeUrl === undefined || activeUrl === this.#activeUrl) return;
    this.#activeUrl = activeUrl;
    this.#takeover.abort(new MesarchError("unavailable", "another instance of the services framework has become active"));
    this.#takeover = new AbortController();
  }

  instances(): readonly string[] {
    return this.#instances.map(({ url }) => url);
  }

  hasPrincipal(principal: string): boolean {
    return this.#instances.some((instance) => instance.principal === principal);
  }

  /** An agent that is cut off from the leader misses takeovers, so any instance may turn out to be the active one. */
  async call(request: ServicesRequest): Promise<unknown> {
    const [active, ...standbys] = this.instances();
    if (active === undefined) {
      throw new MesarchError("unavailable", "the leader has listed no instance of the services framework", {
        remedy: "Start the framework.",
      });
    }
    using ended = anySignal([request.signal, this.#takeover.signal]);
    const reply = await readReply(await this.#send(active, standbys, { ...request, signal: ended.signal }), active, MAX_REPLY_BYTES);
    return reply.body;
  }

  async *read(instance: string, request: ServicesRequest): AsyncGenerator<Uint8Array> {
    const response = await this.#send(instance, [], request);
    try {
      yield* response;
    } catch (cause) {
      request.signal.throwIfAborted();
      throw new MesarchError("unavailable", `the API at ${instance} did not complete its reply`, { cause });
    }
  }

  /** Resolves only with a successful response. */
  async #send(
    base: string,
    standbys: readonly string[],
    { method, path, body, reusesConnection, signal }: ServicesRequest,
  ): Promise<IncomingMessage> {
    const instance = this.#instances.find(({ url }) => url === base);
    if (instance === undefined) throw new NotConnected("unavailable", `the leader no longer lists ${base} as the services framework`);
    const request = {
      base,
      method,
      target: path,
      headers: body === undefined ? {} : { "content-type": "application/json" },
      body: body === undefined ? undefined : JSON.stringify(body),
      material: this.#material(),
      principal: instance.principal,
      reusesConnection,
      signal,
    };
    const response = await sendToActive(request, { standbys: () => standbys, mayBeOutdated: true });
    if (response.statusCode! < 300) return response;
    throw replyError(await readReply(response, base, MAX_ERROR_BYTES).finally(() => response.destroy()));
  }
}

/** Passes the lists of this cluster's masters to the client. `clusterId` is empty before the agent has joined. */
export function withServicesInstances(dialer: MasterDialer, client: ServicesClient, clusterId: () => string): MasterDialer {
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: (address, onBatch, signal) => {
      const receive = (batch: MasterBatch): void => {
        const isOwnCluster = ["", batch.clusterId].includes(clusterId());
        for (const { body } of batch.messages) if (isOwnCluster && body?.$case === "servicesInstances") client.announce(body.value.instances);
        onBatch(batch);
      };
      return dialer.dial(address, receive, signal);
    },
  };
}
