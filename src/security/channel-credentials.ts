/** Credentials for gRPC clients whose certificate may be renewed during the lifetime of a channel. */
import type { Socket } from "node:net";
import { createSecureContext } from "node:tls";
import { CallCredentials, ChannelCredentials, Metadata } from "@grpc/grpc-js";
import { certificateError, isOtherCaError, OTHER_CA_CAUSE, OTHER_CA_REMEDY } from "../util/base/connection-errors.ts";
import { memoized } from "../util/base/memoized.ts";
import type { Kind } from "../core/model/access/caller.ts";
import { type ConnectorArguments, createConnector, withConnector, withoutIpServername } from "../wire/grpc-internals.ts";
import type { AgentTlsProvider, PeerCertificate, TlsMaterial, MasterTlsProvider } from "../core/interfaces/server-security.ts";
import { expectServer, grantOf } from "./certificate-grants.ts";

export interface IdentityCredentials {
  /** Returns the current TLS material, as the same object until it changes. Returns undefined if there is no identity yet. */
  readonly material: () => TlsMaterial | undefined;
  /** The kind of certificate that the server must present. */
  readonly server: Kind;
  /** Whether plaintext is allowed to this address, while a cluster migrates to TLS. Default: TLS is always required. */
  readonly isOptional?: (address: string) => boolean;
  /** Warns when the certificate of a server is rejected here, once for each cause until a handshake succeeds. */
  readonly log?: { warn(message: string, fields?: object): void };
  /** Whether the built-in CA issued the certificate, so that the warning can give the repair. Default false. */
  readonly isBuiltIn?: boolean;
}

export function identityCredentials({ material, server, isOptional = () => false, log, isBuiltIn = false }: IdentityCredentials): ChannelCredentials {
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
  const create = (...args: ConnectorArguments): object => {
    let isPlainNext = false;
    let lastCause: string | undefined;
    const connect = async (socket: Socket): Promise<unknown> => {
      const mayBePlain = isOptional(args[0].path);
      // An identity that arrives during the handshake has no part in it.
      const hasIdentity = material() !== undefined;
      const isPlain = mayBePlain && (isPlainNext || !hasIdentity);
      isPlainNext = false;
      try {
        const connection = await withoutIpServername(createConnector(isPlain ? plain : newest(), args)).connect(socket);
        if (!isPlain) lastCause = undefined;
        return connection;
      } catch (error) {
        const cause = certificateError(String(error));
        // Without an identity there is no CA to verify against, so the server is not at fault.
        if (cause !== undefined && !hasIdentity) throw new Error("no identity yet", { cause: error });
        const fields = isBuiltIn && isOtherCaError(String(error)) ? { cause: OTHER_CA_CAUSE, remedy: OTHER_CA_REMEDY } : undefined;
        if (cause !== undefined && cause !== lastCause) log?.warn(`TLS handshake failed: the ${server} at ${args[0].path} ${cause}`, fields);
        lastCause = cause ?? lastCause;
        isPlainNext = mayBePlain;
        throw error;
      }
    };
    return Object.assign(createConnector(newest(), args), { connect });
  };
  // This base object never connects, so it gets an empty CA list: loading the host's CAs would be slow.
  const base = ChannelCredentials.createSsl(Buffer.alloc(0), null, null, check);
  return withConnector(base, create);
}

/** Authenticates to masters with an Authorization header instead of a certificate. The header is sent only over TLS. */
export function tokenCredentials(ca: string, authorization: string): ChannelCredentials {
  const material = { ca, key: "", cert: "" };
  const header = CallCredentials.createFromMetadataGenerator((_, callback) => {
    const metadata = new Metadata();
    metadata.set("authorization", authorization);
    callback(null, metadata);
  });
  return identityCredentials({ material: () => material, server: "master" }).compose(header);
}

/** The equivalent of `identityCredentials` for TLS connections that are not gRPC channels. */
export function masterTlsOptions(material: IdentityCredentials["material"]): MasterTlsProvider {
  const checkServerIdentity = expectServer("master");
  return (withClientCertificate) => {
    const now = material();
    return now && { secureContext: (withClientCertificate ? authenticatedContext : anonymousContext)(now), checkServerIdentity };
  };
}

/** Accepts only the named agent, because any agent can advertise another one's address. */
export function agentTlsOptions(material: IdentityCredentials["material"]): AgentTlsProvider {
  const toMaster = masterTlsOptions(material);
  return (withClientCertificate, principal) => {
    const options = toMaster(withClientCertificate);
    const checkServerIdentity = (host: string, certificate: PeerCertificate): Error | undefined => {
      const grant = grantOf(certificate);
      return grant?.kind === "agent" && grant.principal === principal ? undefined : new Error(`${host} is not agent '${principal}'`);
    };
    return options && { ...options, checkServerIdentity };
  };
}

/** Secure contexts are cached, because creating one takes longer than opening a connection. */
const authenticatedContext = memoized(({ ca, key, cert }: TlsMaterial) => createSecureContext({ ca, key, cert }));
const anonymousContext = memoized(({ ca }: TlsMaterial) => createSecureContext({ ca }));

/** A client that has no certificate yet presents none. */
const bytesOf = (pem: string): Buffer | null => (pem === "" ? null : Buffer.from(pem));
