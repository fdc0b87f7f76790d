/** Tests the paths to other agents, and to addresses behind their bridges. The kernels there answer, so no program has to listen. */
import { createSocket } from "node:dgram";
import { connect } from "node:net";
import { addressText, MAX_PATHS, type PathResult, subnetText } from "../../../core/model/network/cluster-network.ts";
import { startTimeout } from "../../../util/async/timeout.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { runTool } from "../tools.ts";

/** The discard port. Every member rejects it with an ICMP error, which is the reply. */
export const PROBE_PORT = 9;
/** Together they exceed a second, because the kernel limits ICMP errors to one per second. */
const ATTEMPTS = 4;
const ATTEMPT_MS = 400;
const IP_AND_UDP_BYTES = 28;
/** A host's firewall may drop that port, or ICMP. It then still admits the usual port of agents, or DNS. */
const FALLBACK_TCP_PORTS = [6051, 53];

/** Tests the subnets that follow the host's own, so that all agents together cover every host. */
export function testPaths(own: number, peers: Iterable<number>, mtu: number, clock: Clock): Promise<PathResult[]> {
  const distance = (subnet: number): number => (subnet - own) >>> 0;
  const next = [...peers].sort((a, b) => distance(a) - distance(b)).slice(0, MAX_PATHS);
  return Promise.all(next.map(async (subnet) => ({ subnet: subnetText(subnet), outcome: await testPath(subnet, mtu, clock) })));
}

export async function testPath(subnet: number, mtu: number, clock: Clock): Promise<PathResult["outcome"]> {
  const passesLarge = (): Promise<boolean> => isAnswered(subnet, mtu - IP_AND_UDP_BYTES, clock);
  if (await passesLarge()) return "ok";
  const [passesSmall, ...fallbacks] = [isAnswered(subnet, 1, clock), ...FALLBACK_TCP_PORTS.map((port) => answersTcp(subnet, port, clock))];
  // The link may have returned since the first attempt.
  if (await passesSmall) return (await passesLarge()) ? "ok" : "largePacketsLost";
  return (await Promise.all(fallbacks)).includes(true) ? "ok" : "blocked";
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
  const output = await runTool(["nsenter", `--net=${namespace}`, process.execPath, "--eval", SEND_PROBES, "--", ...targets.slice(0, MAX_PATHS)]);
  return output.split("\n").filter(Boolean);
}

async function isAnswered(address: number, bytes: number, clock: Clock): Promise<boolean> {
  let reply = Promise.withResolvers<boolean>();
  const onError = (error: NodeJS.ErrnoException | null): void => {
    if (error?.code === "ECONNREFUSED") reply.resolve(true);
  };
  await using socket = createSocket("udp4").on("error", onError);
  const failure = await new Promise<Error | void>((resolve) => socket.once("error", resolve).connect(PROBE_PORT, addressText(address), resolve));
  if (failure !== undefined) return false;
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    socket.send(Buffer.alloc(bytes), onError);
    const cancel = startTimeout(ATTEMPT_MS, () => reply.resolve(false), clock);
    if (await reply.promise.finally(cancel)) return true;
    reply = Promise.withResolvers();
  }
  return false;
}

async function answersTcp(address: number, port: number, clock: Clock): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect(port, addressText(address), () => resolve(true));
  socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED"));
  const cancel = startTimeout(ATTEMPTS * ATTEMPT_MS, () => resolve(false), clock);
  const hasAnswered = await promise;
  cancel();
  socket.destroy();
  return hasAnswered;
}
