import test from "ava";
import { tunnelMtu } from "../../../../src/agent/networks/cluster/devices.ts";
import { wireGuardConfiguration } from "../../../../src/agent/networks/cluster/wireguard.ts";
import { parseAddress } from "../../../../src/core/model/network/cluster-network.ts";

const settings = { range: "10.208.0.0/12", port: 7_000, mtu: 0, isEncrypted: true };

test("26.1 a peer may use only the first address of its subnet, and one without a key is no peer", (t) => {
  const [own, keyed, keyless] = ["10.208.1.0", "10.208.2.0", "10.208.3.0"].map(parseAddress);
  const routes = new Map([keyed, keyless].map((subnet, at) => [subnet, parseAddress(`192.168.0.${at + 2}`)]));
  const lines = wireGuardConfiguration({ settings, subnet: own, routes, publicKeys: new Map([[keyed, "public"]]) }, routes, "private");
  t.deepEqual(lines.slice(0, 3), ["[Interface]", "PrivateKey = private", "ListenPort = 7000"]);
  t.deepEqual(lines.slice(3), ["[Peer]", "PublicKey = public", "Endpoint = 192.168.0.2:7000", "AllowedIPs = 10.208.2.0/32"]);
});

test("26.5 encryption lowers a detected and a configured MTU alike", (t) => {
  const devices = [{ ifindex: 2, ifname: "eth0", mtu: 1_460, flags: [], addr_info: [{ local: "192.168.0.1" }] }];
  const mtuWith = (more: object): number => tunnelMtu(devices, { ...settings, ...more }, parseAddress("192.168.0.1"));
  t.deepEqual([mtuWith({ isEncrypted: false }), mtuWith({})], [1_410, 1_350]);
  t.deepEqual([mtuWith({ isEncrypted: false, mtu: 8_950 }), mtuWith({ mtu: 8_950 })], [8_950, 8_890]);
});
