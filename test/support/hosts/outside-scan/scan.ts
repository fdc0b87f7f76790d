/**
 * Scans a host of `mesarch setup` while an admin's and a tenant's tasks listen on each kind of network.
 *
 *   namespace "outside" ---- veth ---- the host ---- bridge and cluster network ---- containers
 *
 * The host is the outsider's router, so the outsider can also address the containers directly.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { eventually } from "../../time/eventually.ts";

export interface ScannedHost {
  readonly address: string;
  /** An image with BusyBox. */
  readonly image: string;
  /** If true, only the ports that a socket or a definition names are tried. */
  readonly isSlow: boolean;
  readonly timeoutMs?: number;
  sh(script: string): Promise<string>;
  write(path: string, text: string): unknown;
}

/** The host's addresses on the outsider's link. A UDP server responds from these, whichever address it was sent to. */
const UPLINK = ["192.0.2.1", "2001:db8::1"];
const OUTSIDE = "nsenter --net=/run/netns/outside";
const CONNECT_OUTSIDE = `
  [ ! -e /run/netns/outside ] || exit 0
  ip netns add outside
  ip link add uplink type veth peer name eth0 netns outside
  ip address add ${UPLINK[0]}/24 dev uplink; ip address add ${UPLINK[1]}/64 dev uplink nodad; ip link set uplink up
  ${OUTSIDE} sh -ec 'ip address add 192.0.2.2/24 dev eth0; ip address add 2001:db8::2/64 dev eth0 nodad
    ip link set eth0 up; ip route add default via ${UPLINK[0]}'`;

const NODE_SERVER = `for (const port of process.argv.slice(1).map(Number)) {
  net.createServer((socket) => socket.on("error", () => {}).end()).listen(port);
  const udp = dgram.createSocket("udp6", (data, from) => udp.send(data, from.port, from.address, () => {})).bind(port);
}`;
const nodeServer = (ports: readonly number[]): string => `exec node -e '${NODE_SERVER}' ${ports.join(" ")}`;
const busyboxServer = (ports: readonly number[]): string => `${ports.map((port) => `busybox httpd -f -p ${port} &`).join(" ")} wait`;

/** Each service has a private and a public host port, and also listens on a port that it does not declare. */
function servicesOf(owner: string, offset: number, image: string) {
  const container = { docker: { image } };
  const kinds = [
    { name: "command", server: nodeServer },
    { name: "host", container },
    { name: "bridge", container, networks: [{ mode: "container/bridge" }] },
    { name: "cluster", container, networks: [{ name: "cluster" }] },
    ...(owner === "admin" ? [{ name: "nobody", server: nodeServer, user: "nobody" }] : []),
  ];
  return kinds.map(({ name, server = busyboxServer, ...fields }, index) => {
    const [privatePort, publicPort, undeclaredPort] = [31_000, 31_100, 7_000].map((first) => first + offset + index);
    const entries = [{ port: privatePort }, { port: publicPort, public: true }];
    const portMappings = entries.map(({ port, ...rest }) => ({ containerPort: port, hostPort: port, ...rest }));
    const ports = fields.networks === undefined ? { portDefinitions: entries, requirePorts: true } : { container: { ...container, portMappings } };
    const cmd = server([privatePort, publicPort, undeclaredPort]);
    const definition = { id: `/${owner}/${name}`, cmd, cpus: 0.02, mem: server === nodeServer ? 128 : 32, ...fields, ...ports };
    return { definition, privatePort, publicPort, undeclaredPort, protocols: server === nodeServer ? ["tcp", "udp"] : ["tcp"] };
  });
}

/** Returns the single ports in the manual's table, as `tcp/6050`. */
function documentedPorts(): string[] {
  const page = readFileSync(join(import.meta.dirname, "../../../../docs/network/firewalls.md"), "utf8");
  return [...page.matchAll(/^\| ([\d, ]+) \| ([TCPUD, ]+) \|/gm)].flatMap(([, ports, protocols]) =>
    protocols.split(", ").flatMap((protocol) => ports.split(", ").map((port) => `${protocol.toLowerCase()}/${port}`)),
  );
}

const nameOf = ({ address, protocol, port }): string => `${address} ${protocol}/${port}`;
const namesOf = (targets): string[] => targets.flatMap(({ ports, ...target }) => ports.map((port) => nameOf({ ...target, port })));

async function scan(host: ScannedHost, prefix: string, targets: readonly object[]): Promise<string[]> {
  await host.write("/root/targets.json", JSON.stringify(targets));
  return JSON.parse(await host.sh(`${prefix} node /root/scanner.mts /root/targets.json`)).map(nameOf);
}

/** Starts the tasks, and returns where each listens, with the ports that are public. */
export async function startListeners(host: ScannedHost) {
  await host.write("/root/scanner.mts", readFileSync(join(import.meta.dirname, "scanner.ts"), "utf8"));
  await host.sh(CONNECT_OUTSIDE);
  await host.sh("mesarch token create framework shop | MESARCH_IDENTITY=/root/shop.pem mesarch login");
  const targets = [];
  for (const [owner, offset, mesarch] of [
    ["admin", 0, "mesarch"],
    ["shop", 10, "MESARCH_IDENTITY=/root/shop.pem mesarch"],
  ]) {
    const services = servicesOf(owner, offset, host.image);
    await host.write(`/root/${owner}.json`, JSON.stringify({ id: `/${owner}`, apps: services.map(({ definition }) => definition) }));
    await host.sh(`${mesarch} service apply /root/${owner}.json --wait 10m`);
    for (const { definition, privatePort, publicPort, undeclaredPort, protocols } of services) {
      const isOnHost = definition.networks === undefined;
      const ports = [privatePort, publicPort, ...(isOnHost ? [undeclaredPort] : [])];
      const addresses = isOnHost ? UPLINK : [host.address];
      targets.push(...addresses.flatMap((address) => protocols.map((protocol) => ({ address, protocol, ports, publicPort }))));
      if (isOnHost) continue;
      const { instances } = JSON.parse(await host.sh(`${mesarch} service status ${definition.id} -o json`));
      targets.push({ address: instances[0].addresses[0], protocol: "tcp", ports: [privatePort, undeclaredPort] });
    }
  }
  // These two are no services.
  await host.sh(`mesarch run --detach --user root --image ${host.image} '${busyboxServer([7_100])}'`);
  await host.sh(`mesarch cron add listener -- 'exec node -e "net.createServer().listen(7101)"'; mesarch cron run listener`);
  targets.push({ address: host.address, protocol: "tcp", ports: [7_100, 7_101] });
  return targets;
}

export async function assertOnlyDocumentedPorts(t: ExecutionContext, host: ScannedHost, targets): Promise<void> {
  const allRespond = async (prefix: string, expected): Promise<true> => {
    const silent = new Set(namesOf(expected)).difference(new Set(await scan(host, prefix, expected)));
    if (silent.size > 0) throw new Error(`no response from ${[...silent].join(", ")}`);
    return true;
  };
  await eventually("every listener, from the host itself", () => allRespond("", targets), host.timeoutMs);
  const publicTargets = targets.filter(({ publicPort }) => publicPort !== undefined).map((target) => ({ ...target, ports: [target.publicPort] }));
  await eventually("the public ports, from outside", () => allRespond(OUTSIDE, publicTargets), host.timeoutMs);

  const sockets = (await host.sh("ss -Hlntu")).matchAll(/^\S+ +\S+ +\d+ +\d+ +\S+:(\d+) /gm);
  const ports = [...new Set([...sockets.map(([, port]) => Number(port)), ...targets.flatMap((target) => target.ports)])];
  const hostAddresses = [host.address, ...UPLINK];
  const open = await scan(host, OUTSIDE, [
    { address: host.address, protocol: "tcp", ports: host.isSlow ? ports : undefined },
    ...UPLINK.flatMap((address) => ["tcp", "udp"].map((protocol) => ({ address, protocol, ports }))),
    ...targets.filter(({ address }) => !hostAddresses.includes(address)),
  ]);
  t.true(open.includes(`${host.address} tcp/6050`), "the scan finds the master");
  const allowed = [...documentedPorts(), ...publicTargets.map(({ protocol, publicPort }) => `${protocol}/${publicPort}`)];
  const expected = new Set(hostAddresses.flatMap((address) => allowed.map((port) => `${address} ${port}`)));
  t.deepEqual([...new Set(open).difference(expected)].toSorted(), []);
}
