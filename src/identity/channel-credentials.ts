/** How gRPC clients prove who they are: by a certificate that may be renewed while a channel lives. */
import type { Socket } from "node:net";
import { createSecureContext } from "node:tls";
import { ChannelCredentials } from "@grpc/grpc-js";
import { certificateError } from "../base/connection-trouble.ts";
import { memoized } from "../base/memoized.ts";
import type { Kind } from "../model/caller.ts";
import { isIp } from "../model/host-port.ts";
import type { TlsMaterial, ToMaster } from "../ports/door-security.ts";
import { expectServer } from "./certificate-grants.ts";

export interface IdentityCredentials {
  /** As it is now; the same object until it changes. Undefined: there is none yet. */
  readonly material: () => TlsMaterial | undefined;
  /** What has to be at the other end. */
  readonly server: Kind;
  /** Whether the server at this address will do without TLS, too, as long as a cluster moves there. Default: none will. */
  readonly isOptional?: (address: string) => boolean;
  /** Warns when the certificate of a server is rejected here, once for each cause until a handshake succeeds. */
  readonly log?: { warn(message: string): void };
}

/** What grpc-js asks before each connection; `connect` is handed each socket. */
interface Connector {
  connect(socket: Socket): Promise<unknown>;
  /** Of TLS. */
  readonly connectionOptions?: { servername?: string | undefined; host?: string | undefined };
}

type Of = Parameters<ChannelCredentials["_createSecureConnector"]>;

export function identityCredentials({ material, server, isOptional = () => false, log }: IdentityCredentials): ChannelCredentials {
  const check = { checkServerIdentity: expectServer(server) };
  const plain = ChannelCredentials.createInsecure();
  let used: TlsMaterial | undefined;
  let secure: ChannelCredentials | undefined;
  const newest = (): ChannelCredentials => {
    const now = material();
    if (now !== undefined && now !== used) {
      secure = ChannelCredentials.createSsl(Buffer.from(now.ca), bytesOf(now.key), bytesOf(now.cert), check);
      used = now;
    }
    // Without an identity no CA is trusted: those of the host do not vouch for members of the cluster.
    return (secure ??= ChannelCredentials.createSsl(Buffer.alloc(0), null, null, check));
  };
  const create = (...of: Of): object => {
    let isPlainNext = false;
    let lastCause: string | undefined;
    const connect = async (socket: Socket): Promise<unknown> => {
      const mayBePlain = isOptional(of[0].path);
      const isPlain = mayBePlain && (isPlainNext || material() === undefined);
      isPlainNext = false;
      try {
        const connection = await addressed((isPlain ? plain : newest())._createSecureConnector(...of)).connect(socket);
        if (!isPlain) lastCause = undefined;
        return connection;
      } catch (error) {
        const cause = certificateError(String(error));
        // Without an identity there is no CA to verify against, so the server is not at fault.
        if (cause !== undefined && material() === undefined) throw new Error("no identity yet", { cause: error });
        if (cause !== undefined && cause !== lastCause) log?.warn(`TLS handshake failed: the ${server} at ${of[0].path} ${cause}`);
        lastCause = cause ?? lastCause;
        isPlainNext = mayBePlain;
        throw error;
      }
    };
    return Object.assign(newest()._createSecureConnector(...of), { connect });
  };
  // Nothing connects by these, so they trust nobody: the host's authorities would take long to read.
  const base = ChannelCredentials.createSsl(Buffer.alloc(0), null, null, check);
  return Object.create(base, { _createSecureConnector: { value: create } }) as ChannelCredentials;
}

/** The same for connections that are no channels. */
export function toMaster(material: IdentityCredentials["material"]): ToMaster {
  const checkServerIdentity = expectServer("master");
  return (isItself) => {
    const now = material();
    return now && { secureContext: (isItself ? knownContext : namelessContext)(now), checkServerIdentity };
  };
}

/** Each takes longer to make than a connection. */
const knownContext = memoized(({ ca, key, cert }: TlsMaterial) => createSecureContext({ ca, key, cert }));
const namelessContext = memoized(({ ca }: TlsMaterial) => createSecureContext({ ca }));

/** Who has no certificate yet shows none. */
const bytesOf = (pem: string): Buffer | null => (pem === "" ? null : Buffer.from(pem));

/** An address is no name of a server to TLS. */
function addressed(connector: Connector): Connector {
  const { connectionOptions: options } = connector;
  if (options?.servername !== undefined && isIp(options.servername)) Object.assign(options, { host: options.servername, servername: undefined });
  return connector;
}
