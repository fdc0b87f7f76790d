import test from "ava";
import { parseConfiguration, PORT_MAPPER, withPorts } from "../../../src/agent/networks/configurations.ts";
import { inputOf } from "../../../src/agent/networks/plugins.ts";

const ports = [{ host: 31000, container: 80, protocol: "tcp" }] as const;

const parsed = (written: unknown): unknown => {
  const read = parseConfiguration(typeof written === "string" ? written : JSON.stringify(written));
  return read.ok ? read.value : read.error;
};

test("a configuration is one plugin, or a list of them", (t) => {
  t.deepEqual(parsed({ name: "a", type: "ptp", mtu: 1400 }), { name: "a", plugins: [{ name: "a", type: "ptp", mtu: 1400 }] });
  const plugins = [{ type: "ptp" }, { type: "firewall" }];
  t.deepEqual(parsed({ cniVersion: "1.0.0", name: "a", plugins }), { cniVersion: "1.0.0", name: "a", plugins });
});

test("an invalid configuration is rejected with the reason", (t) => {
  t.is(parsed("{"), "it is not JSON");
  t.is(parsed("[]"), "it is not a JSON object");
  t.is(parsed({ type: "ptp" }), "it has no name");
  t.is(parsed({ name: "a", cniVersion: 1, type: "ptp" }), "its cniVersion is not a string");
  for (const plugins of [[], {}, [{}], [{ type: "" }], [{ type: ".." }], [{ type: "../bin/sh" }]])
    t.is(parsed({ name: "a", plugins }), "one of its plugins has no type");
});

test("the portmap plugin is added only if ports are requested and no plugin maps them", (t) => {
  const plain = { name: "a", plugins: [{ type: "ptp" }] };
  t.deepEqual(withPorts(plain, []), plain);
  t.deepEqual(withPorts(plain, ports).plugins, [{ type: "ptp" }, PORT_MAPPER]);
  const able = { name: "a", plugins: [{ type: "ptp" }, { type: "nat", capabilities: { portMappings: true } }] };
  t.deepEqual(withPorts(able, ports), able);
});

test("a plugin's input has its configuration and the runtime arguments that its capabilities allow", (t) => {
  const network = { name: "a", cniVersion: "0.4.0", plugins: [] };
  const result = { ips: [{ address: "10.0.0.2/24" }] };
  const attachment = {
    interface: "eth0",
    network,
    wanted: { name: "a", ports, addresses: ["10.0.0.2"], labels: [{ key: "tier", value: "web" }] },
    result,
  };
  const args = {
    mine: 1,
    "org.apache.mesos": {
      network_info: {
        name: "a",
        labels: { labels: [{ key: "tier", value: "web" }] },
        port_mappings: [{ host_port: 31000, container_port: 80, protocol: "tcp" }],
      },
    },
    cni: { ips: ["10.0.0.2"] },
  };
  const common = { name: "a", cniVersion: "0.4.0", args, prevResult: result };
  const plugin = { type: "portmap", snat: true, args: { mine: 1 }, capabilities: { portMappings: true, ips: false } };
  const runtimeConfig = { portMappings: [{ hostPort: 31000, containerPort: 80, protocol: "tcp" }] };
  t.deepEqual(inputOf(plugin, attachment), { ...common, type: "portmap", snat: true, runtimeConfig });
  t.deepEqual(inputOf({ type: "ptp", args: { mine: 1 } }, attachment), { ...common, type: "ptp", runtimeConfig: {} });
});
