/**
 * Messages are never compressed, by either end of a wire: a few bytes could become 16 MiB, for each message of each stream
 * (13.12). grpc-js has no option for that.
 */
import { appendFilter, incomingEncodingOf } from "./grpc-internals.ts";

const REFUSED = { code: 12, details: "compressed messages are not supported: send them uncompressed (grpc-encoding: identity)" };

interface ServerCall {
  sendStatus(status: typeof REFUSED & { metadata: null }): void;
}

/** An interceptor of servers: ends calls that come with another encoding before anything of them is read. */
export function identityOnly<Call extends ServerCall>(_method: unknown, call: Call): Call {
  if (incomingEncodingOf(call) !== "identity") call.sendStatus({ ...REFUSED, metadata: null });
  return call;
}

interface Frame {
  readonly [flag: number]: number;
}

interface Headers {
  set(key: string, value: string): void;
}

/** The last of a channel's filters, so the first to see what comes and the last to see what goes. */
const filter = {
  sendMetadata: async (metadata: Promise<Headers>): Promise<Headers> => {
    const headers = await metadata;
    headers.set("grpc-accept-encoding", "identity");
    return headers;
  },
  receiveMetadata: <T>(metadata: T): T => metadata,
  sendMessage: <T>(message: T): T => message,
  receiveMessage: async (message: Promise<Frame>): Promise<Frame> => {
    const frame = await message;
    if (frame[0] !== 0) throw REFUSED;
    return frame;
  },
  receiveTrailers: <T>(status: T): T => status,
};

/** Makes a client's channel take uncompressed messages only. */
export function takeIdentityOnly<Client extends { getChannel(): object }>(client: Client): Client {
  appendFilter(client.getChannel(), filter);
  return client;
}
