import test from "ava";
import { defaultDnsFor, parseDnsDefaults } from "../../../../src/core/model/containers/container-dns.ts";

function serversFor(text: string, network: string, isDocker: boolean): readonly string[] | string | undefined {
  const parsed = parseDnsDefaults(text);
  return parsed.ok ? defaultDnsFor(parsed.value, network, isDocker)?.nameservers : parsed.error;
}

const entry = (mode: string, server: string, name?: string): object => ({ network_mode: mode, network_name: name, dns: { nameservers: [server] } });

test("a list of addresses applies to every network and both container types", (t) => {
  for (const isDocker of [true, false]) t.deepEqual(serversFor("10.0.0.2, fd00::2", "bridge", isDocker), ["10.0.0.2", "fd00::2"]);
});

test("the JSON of Mesos selects by container type and network", (t) => {
  const text = JSON.stringify({ mesos: [entry("CNI", "10.0.0.1"), entry("CNI", "10.0.0.2", "web")], docker: [entry("USER", "10.0.0.3")] });
  t.deepEqual(serversFor(text, "bridge", false), ["10.0.0.1"]);
  t.deepEqual(serversFor(text, "web", false), ["10.0.0.2"]);
  t.deepEqual(serversFor(text, "web", true), ["10.0.0.3"]);
  t.is(serversFor(text, "bridge", true), undefined);
  t.deepEqual(serversFor(JSON.stringify({ docker: [entry("BRIDGE", "10.0.0.4")] }), "bridge", true), ["10.0.0.4"]);
});

test("invalid settings are rejected with the reason", (t) => {
  const cases: [string | object, RegExp][] = [
    ["dns.example", /must be IP addresses/],
    ["{", /not valid JSON/],
    [{ cni: [] }, /only the lists/],
    [{ mesos: [null] }, /network_mode is not CNI/],
    [{ docker: [entry("HOST", "10.0.0.1")] }, /not BRIDGE or USER/],
    [{ mesos: [entry("CNI", "10.0.0.256")] }, /dns is invalid/],
    [{ mesos: [entry("CNI", "10.0.0.1"), entry("CNI", "10.0.0.2")] }, /two entries/],
  ];
  for (const [value, reason] of cases) t.regex(String(serversFor(typeof value === "string" ? value : JSON.stringify(value), "web", false)), reason);
});
