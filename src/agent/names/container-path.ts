/** The path from a container's network to the forwarder on its host. */
import { networkInterfaces } from "node:os";
import { searchPath } from "../../util/programs/environment.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";

/** This many rounds leave time for at least two retransmissions of the query. */
export const PROBE_ROUNDS = 7;
const ROUND_MS = 1_000;

/**
 * Unbound answers this query itself. Each round of the wait begins when Unbound has responded on its control socket, so silence means
 * that the query does not arrive, and not that Unbound is stalled.
 */
const PROBE = `
  const [, address, roundMs] = process.argv;
  const end = (result) => process.stdout.write(result, () => process.exit());
  const resolver = new dns.Resolver({ timeout: Number(roundMs), tries: 100 });
  resolver.setServers([address]);
  resolver.resolve4("1.localhost", (error) => end(["ETIMEOUT", "ECONNREFUSED"].includes(error?.code) ? "blocked" : "reached"));
  (function round(left) {
    if (left === 0) return end("blocked");
    const control = net.connect("control").on("error", () => {}).on("close", () => setTimeout(round, Number(roundMs), left - 1));
    control.resume().write("UBCT1 status\\n");
  })(${PROBE_ROUNDS});`;

export interface ForwarderPath {
  readonly namespace: string;
  readonly address: string;
  readonly unboundDirectory: string;
}

export async function runTool(signal: AbortSignal | undefined, program: string, ...args: readonly string[]): Promise<string> {
  return (await runProgram(program, args, { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() }, signal })).stdout;
}

/** Returns the IPv4 subnets of a network namespace. */
export async function subnetsOf(namespace: string, signal: AbortSignal): Promise<string[]> {
  const output = await runTool(signal, "nsenter", `--net=${namespace}`, "ip", "-oneline", "-4", "address", "show", "scope", "global");
  return Array.from(output.matchAll(/ inet ([\d.]{7,15})\/(\d{1,2}) /g), ([, address, length]) => subnetOf(address!, Number(length)));
}

export function subnetOf(address: string, prefixLength: number): string {
  const hostBits = (index: number): number => Math.min(8, Math.max(0, 8 * (index + 1) - prefixLength));
  const bytes = address.split(".").map((byte, index) => (Number(byte) >> hostBits(index)) << hostBits(index));
  return `${bytes.join(".")}/${prefixLength}`;
}

/** With the scope `host`, the kernel never chooses it as the source of outgoing packets. */
export async function addLocalAddress(address: string, signal: AbortSignal): Promise<void> {
  if (!hasLocalAddress(address)) await runTool(signal, "ip", "address", "replace", `${address}/32`, "dev", "lo", "scope", "host");
}

export async function removeLocalAddress(address: string): Promise<void> {
  if (hasLocalAddress(address)) await runTool(undefined, "ip", "address", "delete", `${address}/32`, "dev", "lo");
}

function hasLocalAddress(address: string): boolean {
  return networkInterfaces()["lo"]?.some((each) => each.address === address) === true;
}

/** False if the host's firewall drops the query, or the network has no route to the host. */
export async function reachesForwarder(path: ForwarderPath, signal: AbortSignal, roundMs: number = ROUND_MS): Promise<boolean> {
  const args = [`--net=${path.namespace}`, process.execPath, "--eval", PROBE, "--", path.address, String(roundMs)];
  const options = { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() }, cwd: path.unboundDirectory, signal };
  return (await runProgram("nsenter", args, options)).stdout.startsWith("reached");
}
