/** Tests the tunnel to other agents. Their kernels answer, so a stopped agent passes too. */
import { createSocket } from "node:dgram";
import { addressText, type PathResult, subnetText } from "../../../core/model/cluster-network.ts";
import { delay } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";

/** The discard port. Every member rejects it with an ICMP error, which is the reply. */
export const PROBE_PORT = 9;
const MAX_PEERS = 8;
/** Together they exceed a second, because the kernel limits ICMP errors to one per second. */
const ATTEMPTS = 4;
const ATTEMPT_MS = 400;
const IP_AND_UDP_BYTES = 28;

/** Tests the subnets that follow the host's own, so that all agents together cover every host. */
export function testPaths(own: number, peers: Iterable<number>, mtu: number, clock: Clock): Promise<PathResult[]> {
  const distance = (subnet: number): number => (subnet - own) >>> 0;
  const next = [...peers].sort((a, b) => distance(a) - distance(b)).slice(0, MAX_PEERS);
  const outcomeOf = async (subnet: number): Promise<PathResult["outcome"]> => {
    if (await isAnswered(subnet, mtu - IP_AND_UDP_BYTES, clock)) return "ok";
    return (await isAnswered(subnet, 1, clock)) ? "largePacketsLost" : "blocked";
  };
  return Promise.all(next.map(async (subnet) => ({ subnet: subnetText(subnet), outcome: await outcomeOf(subnet) })));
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
