/** The credentials with which a client authenticates to masters and agents. */
import { connect } from "node:tls";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { identityCredentials } from "../../security/channel-credentials.ts";
import { StoredIdentity, type StoredIdentityOptions } from "../../security/stored-identity.ts";
import { hostOf, parseHostPort } from "../../core/model/network/host-port.ts";
import { FIRST_ATTEMPT_MS } from "../../wire/connect-timeouts.ts";
import { Channels } from "./channels.ts";
import { GrpcTransport } from "./grpc-transport.ts";
import type { HttpClientOptions } from "./http-client.ts";
import { stringOf } from "../arguments.ts";
import { parseMasters } from "../discovery/masters.ts";
import { MastersMemory } from "../discovery/memory.ts";
import { scaled } from "../../util/async/timeout.ts";
import { startIdleTimeout } from "../../util/async/idle-timeout.ts";

export interface OwnCredentials {
  /** The hosts of agents that are known to have a certificate. Connections to them require TLS. */
  readonly certified: Set<string>;
  readonly toMasters: ChannelCredentials | undefined;
  readonly toAgents: ChannelCredentials | undefined;
  /** Undefined if the client has no identity. */
  readonly material?: HttpClientOptions["material"];
  /** Undefined if the client has no identity file. */
  readonly identity?: StoredIdentity;
  /** Resolves when no certificate is being renewed. */
  settled(): Promise<void>;
}

interface CredentialOptions {
  readonly masters: string | readonly string[];
  readonly mastersFile?: string | undefined;
  readonly identity?: string | undefined;
  readonly credentials?: ChannelCredentials | undefined;
  readonly agentCredentials?: ChannelCredentials | undefined;
  readonly log?: StoredIdentityOptions["log"];
}

/** Throws `invalid` if the identity file is missing or invalid. */
export function ownCredentials({
  masters,
  mastersFile,
  identity,
  credentials,
  agentCredentials = credentials,
  log,
}: CredentialOptions): OwnCredentials {
  const certified = new Set<string>();
  if (identity === undefined || credentials !== undefined)
    return { certified, toMasters: credentials, toAgents: agentCredentials, settled: async () => {} };
  const stored = new StoredIdentity({
    path: stringOf("identity", identity),
    masters: () => knownMasters(parseMasters(masters), mastersFile),
    ...(log && { log }),
  });
  const { material } = stored;
  return {
    certified,
    material,
    identity: stored,
    toMasters: identityCredentials({ material, server: "master", isBuiltIn: true, ...(log && { log }) }),
    // During a migration to TLS, the masters get certificates before the agents do.
    toAgents: identityCredentials({ material, server: "agent", isOptional: (address) => !certified.has(hostOf(address)) }),
    settled: () => stored.settled(),
  };
}

export function grpcTransport(options: CredentialOptions): GrpcTransport {
  const { toMasters, identity } = ownCredentials(options);
  return new GrpcTransport(new Channels(toMasters), identity);
}

/** The configured masters may all have been replaced by the time a renewal is due. */
function knownMasters(configured: readonly string[], mastersFile: string | undefined): string[] {
  const learned = mastersFile === undefined ? undefined : new MastersMemory(mastersFile, configured).earlier;
  return [...new Set([...configured, ...(learned?.masters ?? [])])];
}

/** Returns the HTTP options for the agent at this address: TLS, unless the agent has no certificate yet. */
export async function agentHttp(address: string, { certified, material }: OwnCredentials): Promise<HttpClientOptions> {
  if (material === undefined || !(certified.has(hostOf(address)) || (await supportsTls(address)))) return {};
  return { server: "agent", material };
}

function supportsTls(address: string): Promise<boolean> {
  const target = parseHostPort(address);
  if (target === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    // This only probes for TLS support and sends no data, so the certificate is not verified.
    const socket = connect({ ...target, ALPNProtocols: ["http/1.1"], rejectUnauthorized: false });
    const end = (result: boolean) => (): void => {
      socket.destroy();
      resolve(result);
    };
    socket.once("secureConnect", end(true)).once("error", end(false));
    startIdleTimeout(socket, scaled(FIRST_ATTEMPT_MS), end(true));
  });
}
