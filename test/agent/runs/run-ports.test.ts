import test from "ava";
import { hostPortsOf } from "../../../src/agent/runs/run-ports.ts";
import { PUBLIC_PORTS_LABEL } from "../../../src/core/model/network/public-ports.ts";
import { DiscoveryInfo_Visibility as Visibility } from "../../../src/wire/gen/mesos/v1/mesos.ts";

function run(id: string, framework: string, port: number, more: object = {}): object {
  const resources = [{ name: "ports", ranges: { range: [{ begin: BigInt(port), end: BigInt(port) }] } }];
  const task = { accepted: { framework: { name: framework }, task: { name: id, resources, ...more } } };
  return { id, tasks: new Map([[id, task]]), livingMembers: new Set() };
}

function portsOf(runs: readonly any[], entries: readonly object[] = []): Record<string, string> {
  const { publicPorts, privatePorts } = hostPortsOf({ runs: new Map(runs.map((each) => [each.id, each])) } as never, entries as never);
  const text = (ranges): string => ranges.map(({ begin, end, protocol = "both" }) => `${begin}-${end}/${protocol}`).join(" ");
  return Object.fromEntries([...publicPorts, ["private", privatePorts]].map(([id, ranges]) => [id, text(ranges)]));
}

test("19.6 a label opens no allocated port, of its own task or of another", (t) => {
  const labels = { labels: [{ key: PUBLIC_PORTS_LABEL, value: "31000-31002,invalid" }] };
  t.deepEqual(portsOf([run("greedy", "a", 31_000, { labels }), run("db", "b", 31_001)]), {
    greedy: "31002-31002/tcp",
    db: "",
    private: "31000-31000/both 31001-31001/both",
  });
});

test("19.6 DiscoveryInfo can make an unallocated port public, for its own protocol", (t) => {
  const ports = [
    { number: 443, protocol: "tcp", visibility: Visibility.EXTERNAL },
    { number: 5432 },
    { number: 70_000, visibility: Visibility.EXTERNAL },
  ];
  t.is(portsOf([run("proxy", "a", 31_000, { discovery: { visibility: Visibility.FRAMEWORK, ports: { ports } } })])["proxy"], "443-443/tcp");
});

test("19.6 an operator's entry applies to the tasks with its names", (t) => {
  const runs = [run("lb", "marathon", 31_000), run("db", "marathon", 31_001), run("driver", "spark", 31_002)];
  const entries = [
    { framework: "marathon", taskName: "lb", ports: ["80"] },
    { framework: "spark", taskName: "", ports: ["4040"] },
  ];
  t.like(portsOf(runs, entries), { lb: "80-80/tcp", db: "", driver: "4040-4040/tcp" });
});
