/** Describes the ports that outsiders reach although they are not public (19.6). */
import { parsePortRange } from "../../../../core/model/network/public-ports.ts";
import type { Notice } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { currentVersion, isDeploying, type Service } from "../state.ts";

const MAX_NAMED = 16;

export function openPortNotices(service: Service): Notice[] {
  const open = runningInstances(service).filter(({ openPorts = [] }) => openPorts.length > 0);
  // A rollout is about to replace the others.
  const affected = open.filter(({ record }) => !isDeploying(service) || record.runVersion === currentVersion(service).runVersion);
  if (affected.length === 0) return [];
  const ports = openPortsOf(affected);
  const advice =
    currentVersion(service).app.opensAllPorts === true
      ? `The next apply must say whether that is intended. ${declarationAdvice(ports[0]!)}`
      : `New instances accept only the cluster there, unless listenPorts makes the port public. To replace them, run mesarch service restart ${service.record.id}`;
  return [
    {
      code: "ports_open",
      message: `every source reaches it on ${describePorts(ports)}. ${advice}`,
      indexes: affected.map(({ record }) => record.index),
    },
  ];
}

export function runningInstances({ instances }: Service): Instance[] {
  return [...instances.values()].filter(({ phase }) => phase === "running");
}

export function openPortsOf(instances: readonly Instance[]): string[] {
  const ports = new Set(instances.flatMap(({ openPorts = [] }) => openPorts));
  return [...ports].sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
}

export function describePorts(ports: readonly string[]): string {
  const rest = ports.length > MAX_NAMED ? ` and ${ports.length - MAX_NAMED} more` : "";
  return `${ports.length === 1 ? "port" : "ports"} ${ports.slice(0, MAX_NAMED).join(", ")}${rest}`;
}

export function declarationAdvice(text: string): string {
  const { begin, protocol } = parsePortRange(text)!;
  const port = protocol === "udp" ? `${begin}, protocol: udp` : begin;
  return (
    `Write listenPorts: [{ port: ${port}, public: true }], or in a Compose file ports: [{ target: ${port}, x-mesarch: { public: true } }]. ` +
    "With public: false, only the cluster reaches the port."
  );
}
