/** The tests of an encrypted tunnel between two hosts. They run with wireguard-go here, and with the kernel's WireGuard in the guest. */
import type { ExecutionContext } from "ava";
import { eventually } from "../../../support/time/eventually.ts";
import type { Remote } from "../../../support/hosts/remote-module.ts";
import { WAIT_TIMEOUT_MS } from "../../../support/time/timeouts.ts";
import { untilCarrier } from "../carrier.ts";
import type * as HostModule from "./host.ts";
import { MARKER } from "./host.ts";

export type Host = Remote<typeof HostModule>;

export const [A, B] = ["192.168.77.1", "192.168.77.2"];
export const BOTH = { 1: A, 2: B };
export const ENCRYPTED = { isEncrypted: true };
const SERVER = "10.208.2.2";
const KEY_FILE = "/run/first/cluster-network-key";
const IN_TUNNEL_NAMESPACE = "nsenter --net=$(echo /run/mesarch-tunnel-*)";
const FLUSH = "nft flush ruleset";
const UNREADABLE = { vxlan: false, marker: false };
/** After a peer has lost its session, WireGuard waits 15 s before the next handshake. In the guest, that takes minutes. */
const TIMEOUT_MS = process.env["GUEST_IMAGE"] === undefined ? 15_000 + WAIT_TIMEOUT_MS : 900_000;

/** Joins the hosts with a cable, which is also their default route. */
export async function connect(a: Host, b: Host, plugins: string): Promise<void> {
  await a.sh(`ip link add eth0 type veth peer name eth0 netns ${await b.pid()}`);
  for (const [host, address, gateway] of [
    [a, A, B],
    [b, B, A],
  ] as const) {
    await host.sh(`ip address add ${address}/24 dev eth0; ip link set eth0 up; ip link set lo up; ip route add default via ${gateway}`);
    await host.open(address, plugins);
    await host.check();
  }
  for (const host of [a, b]) await untilCarrier(host);
}

async function encrypt(a: Host, b: Host, routes = BOTH): Promise<void> {
  const keys = { 1: await a.publicKey(), 2: await b.publicKey() };
  await Promise.all([a.apply(1, routes, ENCRYPTED, keys), b.apply(2, routes, ENCRYPTED, keys)]);
}

async function startContainers(a: Host, b: Host): Promise<void> {
  await Promise.all([a.addContainer("client", "10.208.1.2"), b.addContainer("server", SERVER)]);
  await b.serve("server");
}

const untilEcho = (a: Host) => eventually("an echo", () => a.echoes("client", SERVER), TIMEOUT_MS);
const untilPaths = (host: Host) => eventually("a path", async () => (await host.paths()) === "ok", TIMEOUT_MS);
const received = async (host: Host) => JSON.parse(await host.sh("ip -json -stats link show mesarch-vx"))[0].stats64.rx.packets;

async function captured(a: Host, action: () => Promise<unknown>) {
  await a.startCapture();
  await action();
  return a.endCapture(B);
}

/** Datagrams need no reply, so their text would be on the link even if nothing returned. */
async function sendDatagrams(a: Host): Promise<void> {
  const send = `bash --norc -c 'echo ${MARKER} > /dev/udp/${SERVER}/7' 2> /dev/null || :`;
  await a.inContainer("client", send);
  await a.sh(send);
}

export const CASES: Record<string, (t: ExecutionContext, a: Host, b: Host, plugins: string) => Promise<void>> = {
  async "26.5 running containers keep working when encryption is turned on and off, and only then is the link readable"(t, a, b) {
    const transfer = async () => t.true(await a.echoes("client", SERVER, 2_000_000));
    const mtus = async () => `${await a.inContainer("client", "ip link show eth0")} ${await a.sh("ip link")}`.match(/(?<=mtu )1[34]\d\d/g);
    await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
    await startContainers(a, b);
    t.deepEqual(await captured(a, transfer), { vxlan: true, marker: true });

    await encrypt(a, b);
    await untilEcho(a);
    t.deepEqual(await captured(a, transfer), UNREADABLE);
    t.deepEqual(await mtus(), ["1390", "1390", "1390", "1390"]);
    await untilPaths(a);

    await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH)]);
    await untilEcho(a);
    t.deepEqual(await captured(a, transfer), { vxlan: true, marker: true });
    t.deepEqual(await mtus(), ["1450", "1450", "1450", "1450"]);
    t.notRegex(await a.sh("ls /run; ip route"), /mesarch-tunnel|blackhole/);
  },

  async "26.1 an encrypted host accepts no plain VXLAN from an agent's address, even without a firewall"(t, a, b) {
    await Promise.all([a.apply(1, BOTH), b.apply(2, BOTH, ENCRYPTED, { 1: await a.publicKey() })]);
    await b.sh(FLUSH);
    t.like(await captured(a, async () => t.is(await a.paths(), "blocked")), { vxlan: true });
    t.is(await received(b), 0);
    t.notRegex(await b.sh("ip link; ip route show table all"), /mesarch-wg/, "no process of the host can send into WireGuard");
    await encrypt(a, b);
    await untilPaths(b);
    t.true((await received(b)) > 0);
  },

  async "26.1 nothing is sent in plain text while a part of the tunnel is missing, and the repair restores it"(t, a, b) {
    await encrypt(a, b);
    await startContainers(a, b);
    await untilEcho(a);
    for (const damage of [
      `${IN_TUNNEL_NAMESPACE} ip route flush dev mesarch-wg`,
      `${IN_TUNNEL_NAMESPACE} wg set mesarch-wg peer ${await b.publicKey()} remove`,
      `${IN_TUNNEL_NAMESPACE} ip link delete mesarch-wg`,
      "ip link delete mesarch-vx",
      "umount /run/mesarch-tunnel-*; while ip link show mesarch-vx > /dev/null 2>&1; do sleep 0.1; done",
    ]) {
      await a.sh(`${FLUSH}; ${damage}`);
      t.deepEqual(await captured(a, () => sendDatagrams(a)), UNREADABLE, damage);
      t.false(await a.echoes("client", SERVER), damage);
      await a.repair();
      await encrypt(a, b);
      await untilEcho(a);
    }
  },

  async "26.2 a restarted agent keeps its key and its sessions, and a lost key or a new address converges"(t, a, b, plugins) {
    await encrypt(a, b);
    await untilPaths(a);
    const identity = `ip -o link show mesarch-vx; ${IN_TUNNEL_NAMESPACE} wg show mesarch-wg latest-handshakes`;
    const [key, before] = [await a.publicKey(), await a.sh(identity)];
    t.is(await a.sh(`${IN_TUNNEL_NAMESPACE} wg show mesarch-wg public-key; stat -c %a ${KEY_FILE}`), `${key}\n600`);
    await a.open(A, plugins);
    await a.applyStored();
    t.deepEqual([await a.publicKey(), await a.sh(identity)], [key, before]);

    await a.sh(`echo damaged > ${KEY_FILE}`);
    await a.applyStored();
    t.not(await a.publicKey(), key);
    t.is(await a.paths(), "blocked");
    await encrypt(a, b);
    await untilPaths(a);

    const moved = "192.168.77.9";
    await a.sh(`ip address flush dev eth0; ip address add ${moved}/24 dev eth0`);
    await a.open(moved, plugins);
    await a.check();
    await encrypt(a, b, { 1: moved, 2: B });
    await untilPaths(b);
  },

  async "26.3 a peer without a key or a route is cut off, a new subnet has a new key, and leaving removes everything"(t, a, b) {
    await encrypt(a, b);
    await startContainers(a, b);
    await untilEcho(a);
    await a.apply(1, BOTH, ENCRYPTED);
    t.deepEqual(await captured(a, () => sendDatagrams(a)), UNREADABLE);
    t.is(await b.paths(), "blocked");
    await b.apply(2, { 2: B }, ENCRYPTED, { 1: await a.publicKey() });
    t.is(await b.sh(`${IN_TUNNEL_NAMESPACE} wg show mesarch-wg peers`), "");

    const [key, routes, settings] = [await a.publicKey(), { 3: A, 2: B }, { ...ENCRYPTED, port: 7_000 }];
    await a.apply(3, routes, settings, { 2: await b.publicKey() });
    t.not(await a.publicKey(), key);
    await b.apply(2, routes, settings, { 3: await a.publicKey() });
    await untilPaths(a);
    await a.leave();
    t.notRegex(await a.sh("ls /run/first; ls /run | grep tunnel || :; ip route; ip link; iptables-save"), /cluster-network|mesarch|blackhole/i);
  },

  async "25.2 26.1 isolation holds inside the encrypted tunnel, and after encryption is turned off"(t, a, b, plugins) {
    const apply = (keys: string[]) => Promise.all([a, b].map((host) => host.applyIsolated(true, 6051, keys)));
    const join = (host: Host, run: string, owner: string) =>
      host.join(run, { identity: { owner, groups: ["/shop"] }, peers: [] }, { name: "cluster", ports: [] });
    for (const [at, host] of [a, b].entries()) {
      await host.sh("mount -t tmpfs tmpfs /var/lib");
      await host.startIsolated(at + 1, plugins, 900);
    }
    await apply([]);
    await Promise.all([join(a, "client", "alice"), join(b, "server", "alice")]);
    await b.serve("server");
    await apply([await a.isolatedKey(), await b.isolatedKey()]);
    await join(a, "other", "bob");
    // curl's status for a refusal. Unlike a timeout, it shows that the packet has reached the other host's rules.
    const assertRefused = async () => t.is(await a.inContainer("other", `curl -s --max-time 60 http://${SERVER} || echo $?`), "7");
    t.deepEqual(await captured(a, () => untilEcho(a)), UNREADABLE);
    await assertRefused();
    t.true(await a.echoes("client", SERVER, 200_000));
    t.regex(await a.inContainer("client", "ip link show eth0"), /mtu 1390/);
    await apply([]);
    await untilEcho(a);
    await assertRefused();
    // This ends the watchers of the rules, which would outlive the hosts.
    for (const host of [a, b]) await host.applyIsolated(false);
  },
};
