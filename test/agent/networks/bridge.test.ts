import test from "ava";
import { freeSubnet } from "../../../src/agent/networks/bridge.ts";

const HEADER = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n";
const routes = (...lines: readonly (readonly [device: string, destination: string, mask: string])[]): string =>
  HEADER + lines.map(([device, destination, mask]) => `${device}\t${hex(destination)}\t00000000\t0001\t0\t0\t0\t${hex(mask)}\t0\t0\t0\n`).join("");
/** Formats an address as in /proc/net/route, in host byte order. */
const hex = (address: string): string => {
  const number = address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
  return Buffer.from(Uint32Array.of(number).buffer).toString("hex").toUpperCase();
};

test("the bridge chooses a subnet that overlaps no route, and keeps its current subnet", (t) => {
  const gateway = ["eth0", "0.0.0.0", "0.0.0.0"] as const;
  t.is(freeSubnet(routes()), "172.30.0.0/16");
  t.is(freeSubnet(routes(gateway, ["eth0", "10.0.0.0", "255.255.255.0"])), "172.30.0.0/16");
  t.is(freeSubnet(routes(gateway, ["docker0", "172.30.7.0", "255.255.255.0"])), "172.29.0.0/16");
  t.is(freeSubnet(routes(["vpn", "172.16.0.0", "255.240.0.0"])), "10.203.0.0/16");
  t.is(freeSubnet(routes(["vpn", "172.16.0.0", "255.240.0.0"], ["mesarch0", "172.30.0.0", "255.255.0.0"])), "172.30.0.0/16");
  t.is(freeSubnet(routes(["a", "172.16.0.0", "255.240.0.0"], ["b", "10.0.0.0", "255.0.0.0"], ["c", "192.168.0.0", "255.255.0.0"])), undefined);
});
