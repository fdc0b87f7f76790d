/** The ingress of `mesarch dev`. */
import { findHaproxy } from "../../ingress/haproxy/program.ts";
import type { MesarchError } from "../../util/base/errors.ts";
import { LOOPBACK } from "./agent-hosts.ts";
import { OPEN } from "./daemon-flags.ts";
import type { DevOptions } from "./dev-cluster.ts";
import { type DevFramework, usualOrFreePort } from "./dev-frameworks.ts";

/** The name of its process, and of its folder in the data directory. */
export const INGRESS = "ingress";
/** The list of processes shows the first port as HTTP, and the last as the address. */
const PORTS = { "metrics-port": 8090, "health-port": 8089, "https-port": 8443, "http-port": 8088 };

/** Returns undefined if there is no HAProxy, after a note on how to get it. */
export async function devIngress(
  { basePort, env, note }: Pick<DevOptions, "basePort" | "env" | "note">,
  masters: readonly string[],
  reserved: readonly number[],
): Promise<DevFramework | undefined> {
  const program = await findHaproxy(env["MESARCH_HAPROXY"]).catch(({ message, remedy }: MesarchError) => {
    note(`the routes of services are not served, because ${message}. ${remedy}`);
  });
  if (program === undefined) return undefined;
  const ports: number[] = [];
  for (const usual of Object.values(PORTS)) ports.push(await usualOrFreePort(usual, basePort, reserved));
  const flags = Object.keys(PORTS).map((flag, i) => `--${flag}=${ports[i]}`);
  flags.push(`--reserved-ports=${reserved.join(",")}`, OPEN);
  return { name: INGRESS, ports, args: ["ingress", `--masters=${masters.join(",")}`, `--ip=${LOOPBACK}`, `--haproxy=${program}`, ...flags] };
}
