/**
 * A master's requests to the task endpoints of agents. An agent chooses its own address, so the peer is not trusted until it has
 * shown the agent's certificate, or named the agent's id. Nothing from any other peer reaches the caller, not even why it failed.
 */
import { Agent, type IncomingMessage, request as plainRequest } from "node:http";
import { Agent as SecureAgent, request as secureRequest, type RequestOptions } from "node:https";
import { type ErrorCode, errorTable, MesarchError } from "../../../util/base/errors.ts";
import type { EdgeCaller } from "../../../core/model/access/caller.ts";
import { hostPort } from "../../../core/model/network/host-port.ts";
import { AGENT_HEADER, relayBounds, STREAM_HEARTBEAT_MS, type TaskRequest, taskTarget } from "../../../core/model/browser/task-relay.ts";
import type { AgentTlsProvider } from "../../../core/interfaces/server-security.ts";
import type { AgentEndpoint } from "../../master/task-sites.ts";
import { clientText } from "../../with-actor.ts";
import { CALLER_HEADER, CLIENT_HEADER } from "../exchange.ts";
import { relayedCaller } from "../relay.ts";
import { startTimeout } from "../../../util/async/timeout.ts";

export interface AgentClientOptions {
  /** Absent if this master has no certificate. */
  readonly toAgent?: AgentTlsProvider | undefined;
  /** Whether agents without a certificate may be called. Default true. */
  readonly allowsPlaintext?: boolean | undefined;
  /** The longest wait for a response, and for each further part of it. */
  readonly idleMs?: number | undefined;
}

export interface AgentCall {
  readonly agent: AgentEndpoint;
  readonly caller: EdgeCaller;
  readonly request: TaskRequest;
  readonly body: Uint8Array | undefined;
  readonly signal: AbortSignal;
}

export interface AgentResponse {
  /** Undefined for a stream. */
  readonly length: number | undefined;
  /** Throws past the operation's size limit, and when the agent stalls. */
  readonly chunks: AsyncIterable<Buffer>;
}

/** The agent failed, and not this master: another master would do no better. */
export class AgentUnreachable extends MesarchError {
  constructor({ id, host, port }: AgentEndpoint, cause?: unknown) {
    super("unavailable", `agent ${id} does not answer at ${hostPort(host, port)}`, {
      remedy: "Check that the agent is running, that it has the masters' version, and that the masters can reach its HTTP port.",
      cause,
    });
  }
}

const MAX_ERROR_BYTES = 16 * 1024;
/** Connections are reused briefly, so that a keystroke needs no TLS handshake. */
const POOL = { keepAlive: true, timeout: 5_000, maxFreeSockets: 4, noDelay: true };

/** A connection is reused only for the same expected peer and the same client certificate. */
class IdentityPool extends SecureAgent {
  override getName(options: RequestOptions & { readonly identity?: string } = {}): string {
    return `${super.getName(options)}:${options.identity}`;
  }
}

export class AgentClient {
  readonly #options: AgentClientOptions;
  readonly #idleMs: number;
  readonly #plain = new Agent(POOL);
  readonly #secure = new IdentityPool({ ...POOL, maxCachedSessions: 0 });

  constructor(options: AgentClientOptions) {
    this.#options = options;
    this.#idleMs = options.idleMs ?? 3 * STREAM_HEARTBEAT_MS;
  }

  /** Rejects with the agent's error, or with `AgentUnreachable`. The connection closes when the signal aborts. */
  async call(call: AgentCall): Promise<AgentResponse> {
    const { agent, request } = call;
    const response = await this.#send(call);
    const { statusCode, headers } = response;
    if (headers[AGENT_HEADER] !== agent.id) {
      // The server rejects a caller before a route can name the agent.
      const isRejected = agent.principal !== undefined && statusCode === 401;
      response.destroy();
      throw isRejected ? new MesarchError("refused", `agent ${agent.id} does not accept the caller's credentials`) : new AgentUnreachable(agent);
    }
    if (statusCode !== 200) throw await errorOf(agent, this.#bounded(response, agent, MAX_ERROR_BYTES));
    const { maxBytes } = relayBounds[request.operation];
    const length = headers["content-length"] === undefined ? undefined : Number(headers["content-length"]);
    if (length === undefined || length <= maxBytes) return { length, chunks: this.#bounded(response, agent, maxBytes) };
    response.destroy();
    throw new MesarchError("invalid", `this has ${length} bytes, and a master relays at most ${maxBytes}`, {
      remedy: "Copy a larger file with mesarch task exec.",
    });
  }

  #send({ agent, caller, request, body, signal }: AgentCall): Promise<IncomingMessage> {
    const { host, port, principal } = agent;
    const { toAgent, allowsPlaintext = true } = this.#options;
    const common = { host, port, signal, method: relayBounds[request.operation].method, path: taskTarget(request, agent.id) };
    // The caller's token stays here: the agent could use it anywhere. This master's certificate goes only with a caller's grant.
    const grant = relayedCaller(caller);
    const tls = principal === undefined ? undefined : toAgent?.(grant !== undefined, principal);
    if (tls === undefined && (principal !== undefined || !allowsPlaintext)) {
      throw new MesarchError("conflict", `${principal === undefined ? `agent ${agent.id}` : "this master"} has no certificate yet`);
    }
    const client = caller.actor && { [CLIENT_HEADER]: clientText(caller.actor) };
    const secured = {
      agent: this.#secure,
      identity: `${grant !== undefined}:${principal}`,
      headers: { ...client, ...(grant && { [CALLER_HEADER]: grant }) },
    };
    const sent =
      tls === undefined ? plainRequest({ ...common, agent: this.#plain, headers: client }) : secureRequest({ ...common, ...tls, ...secured });
    return new Promise<IncomingMessage>((resolve, reject) => {
      const cancel = startTimeout(this.#idleMs, () => sent.destroy(new Error("timed out")));
      const fail = (cause?: unknown): void => (cancel(), reject(new AgentUnreachable(agent, cause)));
      sent.once("response", (response) => (cancel(), resolve(response.on("error", () => {}))));
      // A response of status 101 ends the request with "close" alone.
      sent.on("error", fail).once("close", fail).end(body);
    });
  }

  /** The idle timeout runs only while a chunk is awaited, so a slow caller does not trigger it. */
  async *#bounded(response: IncomingMessage, agent: AgentEndpoint, maxBytes: number): AsyncGenerator<Buffer, void> {
    const watch = (): (() => void) => startTimeout(this.#idleMs, () => response.destroy(new Error("timed out")));
    let [cancel, total] = [watch(), 0];
    try {
      for await (const chunk of response as AsyncIterable<Buffer>) {
        cancel();
        total += chunk.length;
        if (total > maxBytes) throw new Error(`the response is longer than ${maxBytes} bytes`);
        yield chunk;
        cancel = watch();
      }
    } catch (cause) {
      throw new AgentUnreachable(agent, cause);
    } finally {
      cancel();
    }
  }
}

/** An agent must not be able to log the caller out, or to fill this master's log with its own errors. */
const NOT_RELAYED: readonly string[] = ["unauthenticated", "internal", "no_leader"];

async function errorOf(agent: AgentEndpoint, chunks: AsyncIterable<Buffer>): Promise<MesarchError> {
  try {
    const { code, message, remedy } = JSON.parse(Buffer.concat(await Array.fromAsync(chunks)).toString()) as Record<string, unknown>;
    const isKnown = typeof code === "string" && Object.hasOwn(errorTable, code) && !NOT_RELAYED.includes(code);
    if (!isKnown || typeof message !== "string") return new AgentUnreachable(agent);
    return new MesarchError(code as ErrorCode, message, { remedy: typeof remedy === "string" ? remedy : undefined });
  } catch (cause) {
    return new AgentUnreachable(agent, cause);
  }
}
