import { createSocket } from "node:dgram";
import { once } from "node:events";
import test from "ava";
import { freePorts } from "../../../../../../src/cli/dev/free-ports.ts";
import { addressesOf, serveUdp } from "../../../../../../src/frameworks/services/features/names/dns/udp-sockets.ts";
import { eventually } from "../../../../../support/time/eventually.ts";
import { Linux } from "../../../../../support/prerequisites.ts";
import { ownAddressesOf } from "../../../../../../src/util/net/host-address.ts";

test.skipIf(Linux.missing)("a response comes from the address that was asked, also from one that appears later", async (t) => {
  const [port] = await freePorts(1);
  const addresses = ["127.0.0.1", "127.0.0.2"];
  using _server = await serveUdp(
    () => addresses,
    port!,
    async (message) => message,
  );
  const client = createSocket("udp4");
  t.teardown(() => client.close());
  await once(client.bind(0, "127.0.0.1"), "listening");
  const sources = new Map<string, string>();
  client.on("message", (message, from) => sources.set(message.toString(), from.address));
  addresses.push("127.0.0.3");
  for (const address of addresses) {
    await eventually(`a response from ${address}`, async () => (client.send(address, port, address), sources.has(address)));
    t.is(sources.get(address), address);
  }
});

test("the address of all interfaces stands for each of them", (t) => {
  t.deepEqual(addressesOf("127.0.0.1"), ["127.0.0.1"]);
  t.true(addressesOf("0.0.0.0").includes("127.0.0.1"));
  t.false(addressesOf("0.0.0.0").includes("0.0.0.0"));
});

test("the advertised address of the loopback range is served too, unless an address is set", async (t) => {
  const advertised = await ownAddressesOf("127.0.1.1");
  t.true(addressesOf("0.0.0.0", advertised).includes("127.0.1.1"));
  t.deepEqual(addressesOf("127.0.0.1", advertised), ["127.0.0.1"]);
});
