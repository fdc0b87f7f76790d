import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import test from "ava";
import { ownMachine } from "../../../src/agent/assembly/own-machine.ts";

const ADVERTISED = "192.0.2.1";

function setInterfaces(...addresses: { address: string; mac: string }[]): void {
  os.networkInterfaces = () => ({ eth0: addresses.map((each) => ({ ...each, family: "IPv4", internal: false, netmask: "", cidr: null })) });
  syncBuiltinESMExports();
}

test("8.22 an agent that starts before the network reports the same machine as one that starts after it", async (t) => {
  const original = { address: ADVERTISED, mac: "02:00:00:00:00:01" };
  const clone = { address: "192.0.2.2", mac: "02:00:00:00:00:02" };
  for (const host of [original, clone]) {
    setInterfaces();
    const early = await ownMachine(ADVERTISED, 6051, "/agent", async () => "127.0.0.1");
    setInterfaces(host);
    const late = await ownMachine(ADVERTISED, 6051, "/agent", async () => host.address);
    t.is(early().address, `${host.address}:6051`);
    t.deepEqual(early(), late());
  }
});
