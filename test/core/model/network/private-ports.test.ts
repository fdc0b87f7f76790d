import test from "ava";
import { privatePortsOf } from "../../../../src/core/model/network/private-ports.ts";
import { DiscoveryInfo_Visibility as Visibility } from "../../../../src/wire/gen/mesos/v1/mesos.ts";

const owner = (begin: number, end: number, discovery?) => ({
  resources: [{ name: "cpus" }, { name: "ports", ranges: { range: [{ begin: BigInt(begin), end: BigInt(end) }] } }],
  discovery,
});
const discovery = (visibility, ...ports) => ({ visibility, ports: { ports: ports.map(([number, own]) => ({ number, visibility: own })) } });
const text = (...tasks) => privatePortsOf(tasks).map(({ begin, end }) => `${begin}-${end}`);

test("19.6 allocated ports are private unless they are declared EXTERNAL", (t) => {
  t.deepEqual(text(owner(31000, 31004)), ["31000-31004"]);
  const ports = [[31000], [31001, Visibility.CLUSTER], [31002, Visibility.EXTERNAL]];
  t.deepEqual(text(owner(31000, 31004, discovery(Visibility.FRAMEWORK, ...ports))), ["31000-31001", "31003-31004"]);
  t.deepEqual(text(owner(31000, 31004, discovery(Visibility.EXTERNAL, ...ports))), ["31001-31001"]);
});

test("19.6 a task can declare its executor's port public", (t) => {
  const task = { ...owner(31000, 31000, discovery(Visibility.FRAMEWORK, [31006, Visibility.EXTERNAL])), executor: owner(31005, 31006) };
  t.deepEqual(text(task, owner(31001, 31001)), ["31000-31001", "31005-31005"]);
});

test("19.6 a public UDP port does not open the private TCP port with the same number", (t) => {
  const ports = [
    { number: 31015, protocol: "udp", visibility: Visibility.EXTERNAL },
    { number: 31015, protocol: "tcp" },
  ];
  const task = owner(31015, 31015, { visibility: Visibility.FRAMEWORK, ports: { ports } });
  t.deepEqual(privatePortsOf([task] as never), [{ begin: 31015, end: 31015, protocol: "tcp" }]);
});
