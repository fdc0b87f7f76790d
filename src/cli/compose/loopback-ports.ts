/** Lets a service on the host's network reach the ports that the other services publish at `localhost`, as it does in Docker. */
import { isLoopbackAddress, type LoopbackPort, MAX_LOOPBACK_PORTS } from "../../core/model/containers/loopback-ports.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Route } from "../../frameworks/services/definitions/routes.ts";
import type { Json } from "../../frameworks/services/definitions/write-app.ts";
import type { Draft } from "./draft.ts";
import { type ComposePort, describePort } from "./ports.ts";

/** The default ports of SSH and of the cluster's daemons. */
const CLUSTER_PORTS: readonly number[] = [22, 53, 80, 443, 2379, 2380, 4400, 5050, 5051, 6050, 6051, 8053, 8080, 8089];
const FIRST_UNPRIVILEGED_PORT = 1_024;

/** `definitions` are those of `drafts`. The routes of all services must be known, because the ingress has their ports on its hosts. */
export function withLoopbackPorts(drafts: readonly Draft[], definitions: readonly Json[]): Json[] {
  const ingressPorts = drafts.flatMap(({ fields }) => (fields["routes"] as Route[]).flatMap(({ publicPort }) => publicPort ?? []));
  const targets = drafts.filter(({ network, kind }) => network === "project" && kind !== "step");
  return drafts.map((draft, index) => {
    const isChosen = fieldAt(draft.keys.self, "x-mesarch.loopbackPorts") !== undefined;
    const loopbackPorts = draft.network === "host" && !isChosen ? loopbackPortsOf(draft, targets, ingressPorts) : [];
    return loopbackPorts.length === 0 ? definitions[index]! : { ...definitions[index], loopbackPorts };
  });
}

function loopbackPortsOf({ name, project, notes }: Draft, targets: readonly Draft[], ingressPorts: readonly number[]): LoopbackPort[] {
  const ports = new Map<string, LoopbackPort>();
  for (const { id: service, ports: entries } of targets) {
    for (const entry of entries) {
      const { field, hostIp, published, target, count } = entry;
      if (published === undefined || (hostIp !== "" && !isLoopbackAddress(hostIp))) continue;
      const obstacle = obstacleOf(entry, published, ingressPorts, MAX_LOOPBACK_PORTS - ports.size);
      if (obstacle !== undefined) {
        const message = `${name} is on the host's network, but may not reach this port at localhost, because ${obstacle}`;
        project.report.warn(field, message, `If ${name} needs it, let it connect to ${service}:${target}.`);
        continue;
      }
      const address = hostIp || "127.0.0.1";
      for (let offset = 0; offset < count; offset++) {
        const port = { ...(address !== "127.0.0.1" && { address }), port: published + offset, service, targetPort: target + offset };
        // A tenant's relay cannot bind a privileged port, which an agent of release 0.5.0 accepts only if the port is optional.
        const isOptional = hostIp === "" && port.port < FIRST_UNPRIVILEGED_PORT;
        ports.set(`${address} ${port.port}`, isOptional ? { ...port, optional: true } : port);
      }
      notes.push(`loopback: on its host, port ${describePort({ ...entry, target: published })} leads every program to ${service}`);
    }
  }
  return [...ports.values()];
}

function obstacleOf(
  { protocol, count, isPublic }: ComposePort,
  published: number,
  ingressPorts: readonly number[],
  room: number,
): string | undefined {
  const isInRange = (port: number): boolean => port >= published && port < published + count;
  if (isPublic === true) return "only the hosts of the instances have it";
  if (protocol !== "tcp") return "only TCP is forwarded there";
  if (CLUSTER_PORTS.some(isInRange)) return "the cluster's hosts use that port themselves";
  if (ingressPorts.some(isInRange)) return "only the hosts of the ingress have it";
  return count > room ? `at most ${MAX_LOOPBACK_PORTS} ports are forwarded there` : undefined;
}
