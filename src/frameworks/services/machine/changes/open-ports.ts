/**
 * Ends the openness of a definition that release 0.9.0 stored, without cutting off its clients (19.6).
 *
 * Such a definition has `opensAllPorts`. Scaling and restarts copy the stored definition, and so keep that field. A document never has it.
 */
import { parsePortRange } from "../../../../core/model/network/public-ports.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import { isOnHostNetwork } from "../../definitions/isolation.ts";
import { overlap } from "../../definitions/listen-ports.ts";
import type { Notice } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { FIRST_EPHEMERAL_PORT } from "../rules/awaited-ports.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";

const MAX_NAMED = 16;

/** Once a definition on the host's network has closed the ports, a rollback or a relaunch of an earlier one does not open them again. */
export function withClosedPorts(app: App, service: Service | undefined): App {
  const closing = app.opensAllPorts === true ? lastClosingApp(service) : undefined;
  return closing === undefined ? app : { ...app, opensAllPorts: undefined, listenPorts: closing.listenPorts };
}

export function closesPorts(app: App): boolean {
  return app.opensAllPorts !== true && isOnHostNetwork(app);
}

export function lastClosingApp(service: Service | undefined): App | undefined {
  return [...(service?.versions.values() ?? [])].findLast(({ app }) => closesPorts(app))?.app;
}

/** Throws if the change would close a port that outsiders reach now, and its definition does not state whether that port is public. */
export function requireDeclaredPorts(state: State, service: Service, after: App): void {
  if (currentVersion(service).app.opensAllPorts !== true || isRemoving(service) || !closesPorts(after)) return;
  const { id } = service.record;
  const running = runningInstances(service);
  const undeclared = openPortsOf(running).filter((port) => !isDeclared(after, port));
  if (undeclared.length > 0) {
    throw new MesarchError(
      "invalid",
      `every source reaches ${id} on ${named(undeclared)}, and the definition does not say whether that is intended`,
      {
        remedy: declarationAdvice(undeclared[0]!),
      },
    );
  }
  const isUnseen = running.length > 0 && running.every(({ openPorts }) => openPorts === undefined);
  if (isUnseen && after.listenPorts === undefined && state.settings.isAccessRestricted?.() === true) {
    throw new MesarchError(
      "conflict",
      `applying ${id} closes its undeclared ports to outsiders, but no agent has reported on which ports it listens`,
      {
        remedy: "Upgrade its agents, and try again in a few seconds. Or list its ports in listenPorts, which may be empty.",
      },
    );
  }
}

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
    { code: "ports_open", message: `every source reaches it on ${named(ports)}. ${advice}`, indexes: affected.map(({ record }) => record.index) },
  ];
}

function runningInstances({ instances }: Service): Instance[] {
  return [...instances.values()].filter(({ phase }) => phase === "running");
}

function openPortsOf(instances: readonly Instance[]): string[] {
  const ports = new Set(instances.flatMap(({ openPorts = [] }) => openPorts));
  return [...ports].sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
}

/** A high port may be one that the kernel chose, which no file can name. Any `listenPorts` settles such a port. */
function isDeclared({ listenPorts, ports }: App, text: string): boolean {
  const { begin: port, protocol } = parsePortRange(text)!;
  if (listenPorts !== undefined && port >= FIRST_EPHEMERAL_PORT) return true;
  return ports.some(({ hostPort }) => hostPort === port) || listenPorts?.some((entry) => overlap(entry, { port, protocol })) === true;
}

function named(ports: readonly string[]): string {
  const rest = ports.length > MAX_NAMED ? ` and ${ports.length - MAX_NAMED} more` : "";
  return `${ports.length === 1 ? "port" : "ports"} ${ports.slice(0, MAX_NAMED).join(", ")}${rest}`;
}

function declarationAdvice(text: string): string {
  const { begin, protocol } = parsePortRange(text)!;
  const port = protocol === "udp" ? `${begin}, protocol: udp` : begin;
  return (
    `Write listenPorts: [{ port: ${port}, public: true }], or in a Compose file ports: [{ target: ${port}, x-mesarch: { public: true } }]. ` +
    "With public: false, only the cluster reaches the port."
  );
}
