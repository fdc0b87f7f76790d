import type { LaunchFacts } from "../../../core/model/network/address-holds.ts";
import type { CopyInstruction } from "../../../core/model/volumes/copy-tasks.ts";
import type { App } from "../definitions/app.ts";
import type { PeerReference } from "../definitions/templates.ts";

/** Everything that distinguishes the task of one instance. */
export interface Launch {
  readonly app: App;
  readonly taskId: string;
  readonly index: number;
  readonly version: string;
  readonly host: string;
  /** The agent's IP address, if its offer has one. */
  readonly hostAddress?: string | undefined;
  readonly dnsServer?: string | undefined;
  /** The domain of the short names in its group. */
  readonly searchDomain?: string | undefined;
  /** Its connections to a dead host end soon, because a primary may have moved from there. */
  readonly hasShortTcpTimeouts?: boolean | undefined;
  /** One for each of the service's ports; null if it has no host port. */
  readonly hostPorts: readonly (number | null)[];
  /** The agent does not start the task if its image has a `VOLUME` at which nothing is mounted. */
  readonly requiresVolumes?: boolean | undefined;
  /** Undefined without persistent volumes. `replaced`: the earlier ones were lost, and these have not been accepted or refilled. */
  readonly volumeState?: "new" | "kept" | "replaced" | "recovered" | undefined;
  readonly copyInstruction?: CopyInstruction | undefined;
  /** Only an instance has them. */
  readonly facts?: LaunchFacts | undefined;
  /** For a guest: the task whose volumes it mounts. */
  readonly holderTaskId?: string | undefined;
  /** It gets no traffic until its owner accepts the replacement of its volumes. */
  readonly isHeld?: boolean | undefined;
  /** Returns the addresses of agents that have run the image with this digest. */
  readonly imagePeers?: ((digest: string) => readonly string[]) | undefined;
  /** Returns the value of a stored secret, or throws. */
  readonly readSecret: (source: string) => Uint8Array;
  /** Returns the value of a template's placeholder, or throws. */
  readonly readPeer: (reference: PeerReference) => string;
}

/** The port on which the task listens in its own network, which may be the host's. */
export function containerPortOf({ app, hostPorts }: Pick<Launch, "app" | "hostPorts">, index: number): number {
  return app.ports[index]!.containerPort || hostPorts[index]!;
}

/** The host ports to take from an offer; 0 is any. */
export function wantedHostPorts({ ports }: App): number[] {
  const fixed = new Set<number>();
  // A fixed port can be listed once for TCP and once for UDP.
  return ports.flatMap(({ hostPort }) => (hostPort === undefined || (hostPort !== 0 && fixed.size === fixed.add(hostPort).size) ? [] : [hostPort]));
}

/** Distributes the ports that were taken for `wantedHostPorts` over the service's ports. */
export function assignHostPorts(app: App, taken: readonly number[]): (number | null)[] {
  const fixed = new Set(wantedHostPorts(app));
  const dynamic = taken.filter((port) => !fixed.has(port));
  return app.ports.map(({ hostPort }) => (hostPort === 0 ? dynamic.shift()! : (hostPort ?? null)));
}
