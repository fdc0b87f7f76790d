/**
 * Delays the packets between isolated hosts, with VDE's `wirefilter`. It works on kernels without netem.
 *
 *   host --- bridge --- tap --- hub --- wirefilter --- tap --- the hosts' switch
 *
 * A round trip between two hosts passes two such links in both directions, so each passage takes a quarter of it.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../../chaos/real/host/tools.ts";
import { missingProgram } from "../../../test/support/hosts/host-programs.ts";
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";
import { eventually } from "../../../test/support/time/eventually.ts";

export const missingForDelay: string | undefined = missingProgram("vde_switch", "wirefilter");

/** The hosts are disconnected once the result is disposed. */
export async function delayLinks(hosts: readonly IsolatedHost[], roundTripMs: number): Promise<AsyncDisposable> {
  await using programs = new AsyncDisposableStack();
  for (const { name, disk, switchNamespace } of hosts) {
    const ip = (command: string): Promise<unknown> => run("ip", ["-netns", switchNamespace, ...command.split(" ")]);
    // Both programs end when their standard input closes.
    const start = (...args: readonly string[]): void =>
      void programs.adopt(spawn("ip", ["netns", "exec", switchNamespace, ...args], { stdio: ["pipe", "ignore", "ignore"] }), stop);
    const [near, far, hub] = [`near-${name}`, `far-${name}`, join(disk, "hub")];
    for (const tap of [near, far]) await ip(`tuntap add ${tap} mode tap`);
    start("vde_switch", "--hub", "--tap", near, "--sock", hub);
    await eventually(`the hub of ${name}`, () => existsSync(join(hub, "ctl")));
    start("wirefilter", "-v", `${hub}:tap://${far}`, "-d", String(roundTripMs / 4));
    await ip(`link add cable-${name} up type bridge`);
    await ip(`link set ${near} master cable-${name} up`);
    await ip(`link set ${far} master br0 up`);
    await ip(`link set port-${name} master cable-${name}`);
  }
  return programs.move();
}

async function stop(program: ChildProcess): Promise<void> {
  if (program.exitCode !== null || program.signalCode !== null) return;
  program.kill("SIGKILL");
  await once(program, "exit");
}
