/** Keeps an `apply` from cutting off the clients of a definition that release 0.9.0 stored (19.6). */
import { parsePortRange } from "../../../../core/model/network/public-ports.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import { overlap } from "../../definitions/listen-ports.ts";
import { FIRST_EPHEMERAL_PORT } from "../rules/awaited-ports.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import { closesPorts } from "../versions/closed-ports.ts";
import { declarationAdvice, describePorts, openPortsOf, runningInstances } from "../views/open-port-notices.ts";

/** Throws if the change would close a port that outsiders reach now, and its definition does not state whether that port is public. */
export function requireDeclaredPorts(state: State, service: Service, after: App): void {
  if (currentVersion(service).app.opensAllPorts !== true || isRemoving(service) || !closesPorts(after)) return;
  const { id } = service.record;
  const running = runningInstances(service);
  const undeclared = openPortsOf(running).filter((port) => !isDeclared(after, port));
  if (undeclared.length > 0) {
    throw new MesarchError(
      "invalid",
      `every source reaches ${id} on ${describePorts(undeclared)}, and the definition does not say whether that is intended`,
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

/** A high port may be one that the kernel chose, which no file can name. Any `listenPorts` settles such a port. */
function isDeclared({ listenPorts, ports }: App, text: string): boolean {
  const { begin: port, protocol } = parsePortRange(text)!;
  if (listenPorts !== undefined && port >= FIRST_EPHEMERAL_PORT) return true;
  return ports.some(({ hostPort }) => hostPort === port) || listenPorts?.some((entry) => overlap(entry, { port, protocol })) === true;
}
