/** Tests the paths to other agents, and to addresses behind their bridges. The kernels there answer, so no program has to listen. */
import { createSocket } from "node:dgram";
import { addressText, MAX_PATHS, type PathResult, subnetText } from "../../../core/model/network/cluster-network.ts";
import { delay } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { runTool } from "../tools.ts";

/** The discard port. Every member rejects it with an ICMP error, which is the reply. */
export const PROBE_PORT = 9;
/** Together they exceed a second, because the kernel limits ICMP errors to one per second. */
const ATTEMPTS = 4;
const ATTEMPT_MS = 400;
const IP_AND_UDP_BYTES = 28;

/** Tests the subnets that follow the host's own, so that all agents together cover every host. */
export function testPaths(own: number, peers: Iterable<number>, mtu: number, clock: Clock): Promise<PathResult[]> {
  const distance = (subnet: number): number => (subnet - own) >>> 0;
  const next = [...peers].sort((a, b) => distance(a) - distance(b)).slice(0, MAX_PATHS);
  const outcomeOf = async (subnet: number): Promise<PathResult["outcome"]> => {
    if (await isAnswered(subnet, mtu - IP_AND_UDP_BYTES, clock)) return "ok";
    return (await isAnswered(subnet, 1, clock)) ? "largePacketsLost" : "blocked";
  };
  return Promise.all(next.map(async (subnet) => ({ subnet: subnetText(subnet), outcome: await outcomeOf(subnet) })));
}

/** Prints each target that rejects a datagram. */
const SEND_PROBES = `
  for (const target of process.argv.slice(1)) {
    const socket = dgram.createSocket("udp4");
    let [left, isReached] = [${ATTEMPTS}, false];
    const onError = (error) => (isReached ||= error?.code === "ECONNREFUSED");
    const attempt = () => {
      if (isReached) console.log(target);
      if (isReached || left-- === 0) return socket.close();
      socket.send("?", onError);
      setTimeout(attempt, ${ATTEMPT_MS});
    };
    socket.on("error", onError).connect(${PROBE_PORT}, target, (error) => (error ? socket.close() : attempt()));
  }`;

/** Returns the targets that a container in this network namespace reaches. */
export async function reachedFrom(namespace: string, targets: readonly string[]): Promise<string[]> {
  if (targets.length === 0) return [];
  const output = await runTool(["nsenter", `--net=${namespace}`, process.execPath, "--eval", SEND_PROBES, ...targets.slice(0, MAX_PATHS)]);
  return output.split("\n").filter(Boolean);
}

async function isAnswered(address: number, bytes: number, clock: Clock): Promise<boolean> {
  const answered = new AbortController();
  const onError = (error: NodeJS.ErrnoException | null): void => {
    if (error?.code === "ECONNREFUSED") answered.abort();
  };
  await using socket = createSocket("udp4").on("error", onError);
  const failure = await new Promise<Error | void>((resolve) => socket.once("error", resolve).connect(PROBE_PORT, addressText(address), resolve));
  if (failure !== undefined) return false;
  for (let attempt = 0; attempt < ATTEMPTS && !answered.signal.aborted; attempt += 1) {
    socket.send(Buffer.alloc(bytes), onError);
    await delay(ATTEMPT_MS, answered.signal, clock).catch(() => {});
  }
  return answered.signal.aborted;
}
