/** Every gRPC channel is made here, or, where a library makes it, with these options: what they share, and how they differ. */
import { connect, type Socket } from "node:net";
import { type ChannelCredentials, type ChannelOptions, Client, connectivityState, credentials } from "@grpc/grpc-js";
import { parseHostPort } from "../core/model/network/host-port.ts";
import { limits } from "../core/model/bounds/limits.ts";
import { limitFirstByte, tcpTimeouts } from "./connect-timeouts.ts";
import { type Connector, type ConnectorArguments, createConnector, withConnector } from "./grpc-internals.ts";
import { takeIdentityOnly } from "./uncompressed.ts";
import { startTimeout } from "../util/async/timeout.ts";

const shared: ChannelOptions = {
  // What companies set for the web leads a call to the cluster astray.
  "grpc.enable_http_proxy": 0,
  // A master or member that moved keeps its name.
  "grpc.dns_min_time_between_resolutions_ms": 1_000,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_channelz": 0,
};

const toMasters: ChannelOptions = {
  ...shared,
  // Retries are ours, where it is known what may be repeated.
  "grpc.enable_retries": 0,
  "grpc.initial_reconnect_backoff_ms": 50,
  "grpc.max_receive_message_length": limits.messageBytes,
  "grpc.max_send_message_length": limits.messageBytes,
};

export const channelOptions = Object.freeze({
  /** Frameworks and commands: the wait for a new leader must not hide in a back-off, and a lost host closes no socket. */
  client: { ...toMasters, "grpc.max_reconnect_backoff_ms": 100, "grpc.keepalive_time_ms": 10_000, "grpc.keepalive_timeout_ms": 3_000 },
  /** Agents and masters, of which there may be thousands: words of their own tell that the other end lives. */
  member: {
    ...toMasters,
    "grpc.max_reconnect_backoff_ms": 1_000,
    "grpc.keepalive_time_ms": 20_000,
    "grpc.keepalive_timeout_ms": 10_000,
    // A link that is given up takes its connection down with it.
    "grpc.use_local_subchannel_pool": 1,
  },
  /** Masters to etcd, which ends connections that ping more often than every 5 s. What a watch catches up with is far above 4 MB. */
  store: {
    ...shared,
    "grpc.max_receive_message_length": -1,
    // With the default of 64 KiB, a page of the registry would take many turns of a busy event loop, and time out (3.21).
    "grpc-node.flow_control_window": 2 * 1024 * 1024,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 1_000,
    "grpc.keepalive_time_ms": 10_000,
    "grpc.keepalive_timeout_ms": 3_000,
  },
  /** The agent to containerd on its host, which ends connections that ping; a lost one is seen at once. */
  local: { ...toMasters, "grpc.max_reconnect_backoff_ms": 100, "grpc.use_local_subchannel_pool": 1 },
}) satisfies Readonly<Record<string, ChannelOptions>>;

export interface Dialling {
  readonly kind: "client" | "member" | "local";
  /** Default: no TLS. */
  readonly credentials?: ChannelCredentials | undefined;
}

/** A client to `host:port`, or `unix:` and the path of a socket; it connects when first used. */
export function openClient(address: string, { kind, credentials: given }: Dialling): Client {
  return takeIdentityOnly(new Client(address, impatient(address, given ?? credentials.createInsecure()), channelOptions[kind]));
}

/**
 * Resolves once the client is connected; tries until then. Rejects with the signal's reason, or when the client is closed.
 * Not `waitForReady`: that begins to dial again when the client is closed, and nothing ends it.
 */
export function connected(client: Client, signal: AbortSignal): Promise<void> {
  const channel = client.getChannel();
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const stop = (): void => reject(signal.reason);
  const look = (): void => {
    const state = channel.getConnectivityState(false);
    if (state === connectivityState.READY) return resolve();
    if (signal.aborted || state === connectivityState.SHUTDOWN) return reject(signal.reason ?? new Error("the client was closed"));
    channel.getConnectivityState(true);
    channel.watchConnectivityState(state, Infinity, look);
  };
  signal.addEventListener("abort", stop, { once: true });
  look();
  return promise.finally(() => signal.removeEventListener("abort", stop));
}

/**
 * gRPC sets no deadline to an attempt, and cannot give one up. The system repeats what got no answer after seconds, later
 * minutes: so a bare connection goes ahead of each, and one on which nothing is said is ended.
 */
function impatient(address: string, given: ChannelCredentials): ChannelCredentials {
  const create = (...args: ConnectorArguments): Connector => {
    const connector = createConnector(given, args);
    const waitForReady = connector.waitForReady.bind(connector);
    const secure = connector.connect.bind(connector);
    const destroy = connector.destroy.bind(connector);
    let latest: Socket | undefined;
    connector.waitForReady = async () => {
      await waitForReady();
      const attempt = tcpTimeouts.begin(address);
      // An error is an answer: it will come again, and then be told.
      const timedOut = (await probe(address, attempt.timeoutMs)) === "silent";
      attempt.end({ timedOut });
      if (timedOut) throw new Error(`no answer within ${attempt.timeoutMs} ms`);
    };
    connector.connect = (socket) => {
      // A long attempt must not keep the process alive after its client is closed. Pending calls do that themselves.
      latest = socket.unref();
      limitFirstByte(socket, address);
      return secure(socket);
    };
    connector.destroy = () => {
      if (latest?.bytesRead === 0) latest.destroy();
      destroy();
    };
    return connector;
  };
  return withConnector(given, create);
}

/** "refused": the host answers and nothing listens there. "unreachable": the system says why not. "silent": no answer in time. */
export type Probe = "accepted" | "refused" | "unreachable" | "silent";

/** A bare TCP connection, to learn whether anybody listens. */
export function probe(address: string, timeoutMs: number): Promise<Probe> {
  const target = parseHostPort(address);
  if (target === undefined) return Promise.resolve("unreachable");
  return new Promise((resolve) => {
    const socket = connect(target);
    const end = (outcome: Probe): void => {
      cancel();
      socket.destroy();
      resolve(outcome);
    };
    const cancel = startTimeout(timeoutMs, () => end("silent"));
    socket.once("connect", () => end("accepted"));
    socket.once("error", (error: NodeJS.ErrnoException) => end(error.code === "ECONNREFUSED" ? "refused" : "unreachable"));
  });
}
