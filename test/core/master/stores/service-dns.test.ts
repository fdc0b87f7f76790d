import test from "ava";
import { DNS_SERVER_LABEL, parseDnsServerLabel } from "../../../../src/core/model/network/service-dns.ts";
import { InstanceDouble } from "../kit/instance-double.ts";
import { Scenario } from "../kit/scenario.ts";

function instance(s: Scenario, host: string, principal?: string, name = "services"): InstanceDouble {
  const labels = { labels: [{ key: DNS_SERVER_LABEL, value: `${host}:8053 services.mesarch` }] };
  return new InstanceDouble(s, host, { info: { name, labels, principal }, caller: principal && { principal, kind: "framework" } });
}

const listed = (s: Scenario) => s.state.instances.serviceDns?.servers.map(({ address }) => address);

test("the leader lists the DNS servers of the connected instances, and keeps the last list", (t) => {
  const s = new Scenario();
  const [a, b] = [instance(s, "a"), instance(s, "b")];
  instance(s, "c", undefined, "other");
  t.deepEqual(listed(s), ["a:8053", "b:8053"]);
  a.disconnect();
  b.subscribe();
  b.disconnect();
  t.deepEqual(listed(s), ["b:8053"]);
});

test("6.12 on a secured cluster, only the principal that the name is bound to can announce a DNS server", (t) => {
  const unbound = new Scenario();
  t.is(instance(unbound, "e", "eve").role, "active 1");
  t.is(listed(unbound), undefined);
  const s = new Scenario({ settings: { policy: { trustedFrameworks: new Map([["services", "services"]]) } } });
  instance(s, "e", "eve");
  instance(s, "a", "services");
  t.deepEqual(listed(s), ["a:8053"]);
});

test("a label cannot announce the root zone, or text that is not a name", (t) => {
  t.deepEqual(parseDnsServerLabel('[fd00::1]:53 . a..b x"\nserver: good.test'), { address: "[fd00::1]:53", domains: ["good.test"] });
  for (const value of ["", "a:53", "a good.test", 'a"b:53 good.test']) t.is(parseDnsServerLabel(value), undefined);
});

test("22.4 the leader lists the APIs of the trusted instances, with the active one first", (t) => {
  const s = new Scenario({ settings: { policy: { trustedFrameworks: new Map([["services", "services"]]) } } });
  const start = (host: string, principal: string): InstanceDouble =>
    new InstanceDouble(s, host, {
      info: { name: "services", principal },
      caller: { principal, kind: "framework" },
      instance: { address: `https://${host}` },
    });
  const apis = (): string[] =>
    s.state.instances.servicesInstances!.instances.map(({ url, principal, isActive }) => `${url} ${principal} ${isActive}`);
  start("e", "eve");
  const [a, b] = [start("a", "services"), start("b", "services")];
  t.deepEqual(apis(), ["https://a services true", "https://b services false"]);
  a.disconnect();
  b.subscribe();
  t.deepEqual(apis(), ["https://b services true"]);
});
