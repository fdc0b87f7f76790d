/** Interprets the arguments `[LOCAL:]PORT` of `mesarch service forward`. */
import { MAX_PORT } from "../../../core/model/task-channel.ts";
import type { InstancePort } from "../../../frameworks/services/views.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { UsageError } from "../../config/usage-error.ts";

export interface PortArgument {
  /** 0 is any free port. */
  readonly local: number | undefined;
  /** A number, a name, or undefined for the service's only port. */
  readonly remote: number | string | undefined;
}

export interface ForwardedPort {
  /** The local ports to try, in order. */
  readonly local: readonly number[];
  /** Returns the port of an instance. On the host's network, each instance has another number. */
  readonly remoteIn: (ports: readonly InstancePort[]) => number;
}

export function parsePortArgument(text: string): PortArgument {
  const parts = text.split(":");
  const remote = parts.pop()!;
  const [local] = parts;
  const isNumber = /^\d+$/.test(remote);
  const isLocalValid = local === undefined || (/^\d*$/.test(local) && Number(local) <= MAX_PORT);
  const isRemoteValid = isNumber ? Number(remote) >= 1 && Number(remote) <= MAX_PORT : text !== "";
  if (parts.length > 1 || !isLocalValid || !isRemoteValid) {
    throw new UsageError(`"${text}" is not a port`, {
      remedy: `Write PORT or LOCAL:PORT, with numbers up to ${MAX_PORT}, such as 5432 or 15432:5432. --address sets the local address.`,
    });
  }
  return { local: local === undefined ? undefined : Number(local), remote: isNumber ? Number(remote) : remote || undefined };
}

/** `ports` are those of one instance. A number that is not among them is used as it is. */
export function forwardedPort(serviceId: string, { local, remote }: PortArgument, ports: readonly InstancePort[]): ForwardedPort {
  const tcp = ports.filter(({ protocol }) => protocol !== "udp");
  const found = typeof remote === "number" ? portWithNumber(tcp, remote) : portWithName(serviceId, tcp, remote);
  if (typeof remote === "number" && found === undefined) {
    if (portWithNumber(ports, remote) !== undefined)
      throw new MesarchError("invalid", `port ${remote} of ${serviceId} is UDP, and only TCP is forwarded`);
    return { local: [local ?? remote], remoteIn: () => remote };
  }
  const { name, containerPort, hostPort } = found!;
  const isAllocated = hostPort === containerPort;
  const position = ports.indexOf(found!);
  const remoteIn = (current: readonly InstancePort[]): number => {
    // A later version of the service may have other ports, or another order.
    const named = name === undefined ? undefined : current.find((each) => each.name === name);
    const unnamed = isAllocated || current.length === 1 ? current[position] : undefined;
    return (named ?? unnamed)?.containerPort ?? containerPort;
  };
  const preferred = local ?? (typeof remote === "number" ? remote : undefined);
  return { local: preferred !== undefined ? [preferred] : isAllocated ? [0] : [containerPort, 0], remoteIn };
}

/** On the host's network, the number in a definition is the service port, and the instance listens on an allocated one. */
function portWithNumber(ports: readonly InstancePort[], number: number): InstancePort | undefined {
  const isServicePort = ({ servicePort, hostPort, containerPort }: InstancePort): boolean => servicePort === number && hostPort === containerPort;
  return ports.find(({ containerPort }) => containerPort === number) ?? ports.find(isServicePort);
}

function portWithName(serviceId: string, ports: readonly InstancePort[], name: string | undefined): InstancePort {
  const found = name === undefined ? (ports.length === 1 ? ports[0] : undefined) : ports.find((each) => each.name === name);
  if (found !== undefined) return found;
  if (ports.length === 0) {
    throw new UsageError(`${serviceId} declares no TCP port`, { remedy: `Give the number of one, as in mesarch service forward ${serviceId} 5432` });
  }
  const choices = ports.map((each) => (each.name === undefined ? String(each.containerPort) : `${each.name} (${each.containerPort})`));
  const problem = name === undefined ? "has several ports" : `has no TCP port named "${name}"`;
  throw new UsageError(`${serviceId} ${problem}`, { remedy: `Choose one of: ${choices.join(", ")}.` });
}
