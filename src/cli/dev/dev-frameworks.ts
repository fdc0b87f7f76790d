/** The ports and flags of the built-in frameworks in `mesarch dev`. */
import { DEFAULT_MASTER_PORT } from "../../sdk/discovery/masters.ts";
import { LOOPBACK } from "./agent-hosts.ts";
import { OPEN } from "./daemon-flags.ts";
import { freePorts, isFree } from "./free-ports.ts";

export interface DevFramework {
  readonly name: string;
  readonly args: readonly string[];
  /** The port of its API comes first. */
  readonly ports: readonly number[];
}

const FRAMEWORKS: readonly { readonly name: string; readonly command: string; readonly ports: Readonly<Record<string, number>> }[] = [
  { name: "services", command: "service", ports: { "api-port": 8080, "dns-port": 8053 } },
  { name: "cron", command: "cron", ports: { "api-port": 4400 } },
];

/** A cluster on the default ports gives each framework its usual ports, as far as they are free. `reserved` are those of the other processes. */
export async function usualOrFreePort(usual: number, basePort: number, reserved: readonly number[]): Promise<number> {
  return basePort === DEFAULT_MASTER_PORT && (await isFree(usual)) ? usual : (await freePorts(1, reserved))[0]!;
}

export async function devFrameworks(masters: readonly string[], basePort: number, reserved: readonly number[]): Promise<DevFramework[]> {
  const frameworks: DevFramework[] = [];
  for (const { name, command, ports: usual } of FRAMEWORKS) {
    const ports: number[] = [];
    for (const port of Object.values(usual)) ports.push(await usualOrFreePort(port, basePort, reserved));
    const flags = Object.keys(usual).map((flag, i) => `--${flag}=${ports[i]}`);
    frameworks.push({ name, ports, args: [command, "serve", `--masters=${masters.join(",")}`, `--ip=${LOOPBACK}`, OPEN, ...flags] });
  }
  return frameworks;
}
