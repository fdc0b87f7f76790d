/** Reads the ports of the daemons on an agent's host from their configuration files, so they are known even while a daemon is down. */
import { existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import type { DaemonPort } from "../../agent/daemon-ports/decisions.ts";
import { isAnyAddress, isIp } from "../../core/model/network/host-port.ts";
import { settingsOf } from "../config/compile.ts";
import { readConfigFile } from "../config/file.ts";
import { PORT_OPTIONS } from "./configs.ts";
import { HOST_DAEMONS, type HostDaemon, type HostPaths } from "./layout.ts";
import { readRecord } from "./record.ts";

/** The ports that `setup` does not require to be free. */
const OPTIONAL_PORTS: Partial<Record<HostDaemon, Readonly<Record<string, number>>>> = {
  master: { "http-port": 5050 },
  ingress: { "metrics-port": 0 },
};

/** Omits the agent's own ports. Never rejects: a file that cannot be read must not keep the agent from starting. */
export async function readDaemonPorts(paths: HostPaths): Promise<DaemonPort[]> {
  const record = await readRecord(paths).catch(() => undefined);
  // Without a record the units were enabled by hand, and etcd is not ours.
  const daemons = record?.daemons ?? HOST_DAEMONS.filter((daemon) => daemon !== "etcd" && existsSync(paths.config(daemon)));
  const ports = await Promise.all(daemons.filter((daemon) => daemon !== "agent").map((daemon) => portsOf(daemon, paths)));
  return ports.flat();
}

async function portsOf(daemon: HostDaemon, paths: HostPaths): Promise<DaemonPort[]> {
  const settings = settingsOf(await readConfigFile(paths.config(daemon)).catch(() => undefined));
  const uid = (await stat(paths.state(daemon)).catch(() => undefined))?.uid;
  const ip = settings.get("ip");
  const address = typeof ip === "string" && isIp(ip) && !isAnyAddress(ip) ? ip : undefined;
  return Object.entries({ ...PORT_OPTIONS[daemon], ...OPTIONAL_PORTS[daemon] }).flatMap(([option, usual]) => {
    const port = Number(settings.get(option) ?? usual);
    if (!Number.isInteger(port) || port < 1 || port > 65_535) return [];
    const protocols = option === "dns-port" ? (["tcp", "udp"] as const) : (["tcp"] as const);
    return protocols.map((protocol) => ({ daemon, protocol, port, address, uid }));
  });
}
