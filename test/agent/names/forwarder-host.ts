/** The part of forwarder.test.ts that runs on the private host. */
import { mkdir, rename, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { forwarderAddresses } from "../../../src/agent/names/addresses.ts";
import { Forwarder, type ForwarderOptions } from "../../../src/agent/names/forwarder.ts";
import { findUnbound } from "../../../src/agent/names/unbound.ts";
import { findOwnDaemon } from "../../../src/agent/util/own-daemon.ts";
import { endAbandonedRuns } from "../../../src/cli/abandoned-runs.ts";
import { checkServiceNames } from "../../../src/cli/diagnostics/name-checks.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { sh } from "./name-servers.ts";

export { query, serve, sh } from "./name-servers.ts";

const paths = workPaths("/var/lib/mesarch/agent");
const warnings: string[] = [];
const updates: string[] = [];
let skippedMs = 0;
let onPause = (): void => {};
let forwarder: Forwarder, stop: AbortController, done: Promise<void>, serviceNames: string;

export async function startAgent(mode: ForwarderOptions["mode"], offersDnsPort = false): Promise<void> {
  process.umask(0o077);
  stop = new AbortController();
  serviceNames = mode;
  const after = (ms, callback) => {
    onPause();
    return systemClock.after(ms / 10, callback);
  };
  const clock = { ...systemClock, now: () => systemClock.now() + skippedMs, after };
  const onProblem = (error) => warnings.push(error.message);
  const onUpdate = (error) => updates.push(error?.message ?? "restarted");
  const addresses = forwarderAddresses(paths.root);
  forwarder = await Forwarder.open({ mode, paths, addresses, offersDnsPort, clock, signal: stop.signal, onProblem, onUpdate });
  done = forwarder.maintain().catch((error) => void (stop.signal.aborted || Promise.reject(error)));
}

export async function stopAgent(): Promise<void> {
  stop.abort();
  await done;
}

export function announce(...addresses: string[]): void {
  forwarder.receive({ body: { $case: "serviceDns", value: { servers: addresses.map((address) => ({ address, domains: ["services.mesarch"] })) } } });
}

/** Returns the name server of a new container in the network 10.NUMBER.0.0/24, or on the host's network. */
export async function startContainer(number?: number): Promise<string | undefined> {
  if (number === undefined) return forwarder.addressFor(undefined);
  const [name, hostAddress, own] = [`net${number}`, `10.${number}.0.1`, `10.${number}.0.2`];
  await sh(`
    ip netns add ${name}; ip link add ${name} type veth peer name eth0 netns ${name}
    ip address add ${hostAddress}/24 dev ${name}; ip link set ${name} up
    ip -n ${name} address add ${own}/24 dev eth0; ip -n ${name} link set eth0 up; ip -n ${name} route add default via ${hostAddress}`);
  return forwarder.addressFor({ namespace: `/run/netns/${name}`, networks: [{ name, addresses: [own] }], hostAddress });
}

/** Returns the time for which the running Unbound withholds an expired answer. */
export async function expiredAfterMs(): Promise<number> {
  const socket = connect(`${paths.unbound}/control`);
  socket.write("UBCT1 get_option serve-expired-client-timeout\n");
  return Number(await text(socket));
}

const realUnbound = findUnbound();

/** Replaces the program as a package would. The new one runs `prelude` first. */
export async function installUnbound(prelude = ""): Promise<void> {
  await mkdir("/run/bin", { recursive: true });
  await writeFile("/run/bin/new", `#!/bin/sh\n${prelude}\nexec ${realUnbound} "$@"\n`, { mode: 0o755 });
  await rename("/run/bin/new", "/run/bin/unbound");
  process.env["PATH"] = `/run/bin:${process.env["PATH"]}`;
}

/** Advances the agent's clock, and returns the outcomes of all updates so far. */
export function skipMinutes(minutes: number): string[] {
  skippedMs += minutes * 60_000;
  return updates;
}

/** Advances the agent's clock, and waits until the forwarder has gone through all of its checks. */
export async function passCheck(minutes: number): Promise<void> {
  skipMinutes(minutes);
  for (let pauses = 0; pauses < 2; pauses++) await new Promise<void>((resolve) => (onPause = resolve));
}

export const logged = () => warnings;
export const pid = () => findOwnDaemon(paths.unbound);
export const cleanUp = () => endAbandonedRuns([paths.root], 60_000);
export const doctor = () => checkServiceNames({ workDir: paths.root, serviceNames });
export const setTablesProblem = (message: string) => forwarder.setTablesProblem({ message });
export const enableNetwork = (range: string) => forwarder.receive({ body: { $case: "network", value: { settings: { range } } } });
