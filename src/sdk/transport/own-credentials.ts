/** How a client proves who it is, to masters and to agents. */
import { connect } from "node:tls";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { identityCredentials } from "../../identity/channel-credentials.ts";
import { KeptIdentity } from "../../identity/kept-identity.ts";
import { hostOf, parseHostPort } from "../../model/host-port.ts";
import { ATTEMPT_MS } from "../../wire/channel.ts";
import type { HttpClientOptions } from "./http-client.ts";
import { stringOf } from "../arguments.ts";
import { parseMasters } from "../discovery/masters.ts";

export interface OwnCredentials {
  /** Hosts of agents that are known to have a certificate: nothing but TLS will do there. */
  readonly certified: Set<string>;
  readonly toMasters: ChannelCredentials | undefined;
  readonly toAgents: ChannelCredentials | undefined;
  /** Undefined: nobody in particular asks. */
  readonly material?: HttpClientOptions["material"];
  /** Resolves when no certificate is being renewed. */
  settled(): Promise<void>;
}

interface Given {
  readonly masters: string | readonly string[];
  readonly identity?: string | undefined;
  readonly credentials?: ChannelCredentials | undefined;
}

/** Throws `invalid` for the file of an identity that is none. */
export function ownCredentials({ masters, identity, credentials }: Given): OwnCredentials {
  const certified = new Set<string>();
  if (identity === undefined || credentials !== undefined)
    return { certified, toMasters: credentials, toAgents: credentials, settled: async () => {} };
  const kept = new KeptIdentity({ path: stringOf("identity", identity), masters: () => parseMasters(masters) });
  const { material } = kept;
  return {
    certified,
    material,
    toMasters: identityCredentials({ material, server: "master" }),
    // While a cluster moves to TLS its masters come first.
    toAgents: identityCredentials({ material, server: "agent", isOptional: (address) => !certified.has(hostOf(address)) }),
    settled: () => kept.settled(),
  };
}

/** How to speak HTTP with the agent at this address: over TLS, unless it has no certificate yet. */
export async function agentHttp(address: string, { certified, material }: OwnCredentials): Promise<HttpClientOptions> {
  if (material === undefined || !(certified.has(hostOf(address)) || (await takesTls(address)))) return {};
  return { server: "agent", material };
}

function takesTls(address: string): Promise<boolean> {
  const target = parseHostPort(address);
  if (target === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    // Nothing is said over it.
    const socket = connect({ ...target, ALPNProtocols: ["http/1.1"], rejectUnauthorized: false, timeout: ATTEMPT_MS });
    const end = (is: boolean) => (): void => {
      socket.destroy();
      resolve(is);
    };
    socket.once("secureConnect", end(true)).once("error", end(false)).once("timeout", end(true));
  });
}
