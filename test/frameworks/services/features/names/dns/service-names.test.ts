import test from "ava";
import { ServiceNames } from "../../../../../../src/frameworks/services/features/names/dns/service-names.ts";

/** Returns the addresses that DNS has for an instance whose task reports the address 10.0.0.7. */
function addressesOf(mode: string, hostAddress: string): string[] {
  const instance = { index: 0, phase: "running", isReady: true, host: "h1", hostAddress, addresses: ["10.0.0.7"], ports: [] };
  const queries = {
    orphans: () => [],
    orphanedServices: () => ({ revision: 0, ids: [] }),
    serviceIds: () => ["/web"],
    definition: () => ({ owner: { principal: "" }, app: { networks: [{ mode }] } }),
    createdAt: () => "",
    instances: () => [instance],
  };
  return new ServiceNames({ queries, subscribe: () => {} }).lookUp("web").instances.map(({ address }) => address);
}

test("an instance has its agent's address, unless it is on a container network", (t) => {
  t.deepEqual(addressesOf("host", "10.0.0.1"), ["10.0.0.1"]);
  t.deepEqual(addressesOf("container/bridge", "10.0.0.1"), ["10.0.0.1"]);
  t.deepEqual(addressesOf("container", "10.0.0.1"), ["10.0.0.7"]);
});

test("on an agent that advertises a name, an instance has the address that its task reports, except on a bridge", (t) => {
  t.deepEqual(addressesOf("host", "h1.example"), ["10.0.0.7"]);
  t.deepEqual(addressesOf("container", "h1.example"), ["10.0.0.7"]);
  t.deepEqual(addressesOf("container/bridge", "h1.example"), []);
});
