/** Compares the cost of a message in our JSON codec, in protobuf, and in Node's built-in JSON, which handles neither types nor defaults. */
import { Value_Type } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type, Event, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { decodeJson, encodeJson } from "../../src/wire/json/index.ts";
import type { Benchmark, Line } from "./kit/benchmark.ts";
import { round } from "./kit/samples.ts";

const ROUNDS = 200;
/** Small enough that some rounds run without interruption. */
const MESSAGES = 100;

const uuid = "3c9c1c1e-6fbc-4c1e-9b6e-2f1b8a3e9d11";
const id = (value: string) => ({ value });
const scalar = (name: string, value: number) => ({ name, type: Value_Type.SCALAR, scalar: { value }, allocationInfo: { role: "web" } });
const task = { taskId: id("web.instance-7f3c2a.1"), agentId: id(`${uuid}-S42`) };

const update = Event.create({
  type: Event_Type.UPDATE,
  update: {
    status: { ...task, state: 1, source: 2, timestamp: 1766192345.12345, uuid: Buffer.alloc(16, 7), containerStatus: { containerId: id(uuid) } },
  },
});

const offer = {
  id: id(`${uuid}-O4200`),
  frameworkId: id(`${uuid}-0001`),
  agentId: task.agentId,
  hostname: "node-42.example.org",
  url: { scheme: "http", address: { hostname: "node-42.example.org", ip: "10.0.12.17", port: 5051 }, path: "/slave(1)" },
  resources: [
    ...[scalar("cpus", 31.5), scalar("mem", 127_000), scalar("disk", 900_000)],
    { name: "ports", type: Value_Type.RANGES, ranges: { range: [{ begin: 31_000n, end: 32_000n }] }, allocationInfo: { role: "web" } },
  ],
  attributes: [{ name: "rack", type: Value_Type.TEXT, text: { value: "r7" } }],
  allocationInfo: { role: "web" },
};
const offers = Event.create({ type: Event_Type.OFFERS, offers: { offers: Array.from({ length: 5 }, () => offer) } });

const command = { value: 'exec ./server --port "$PORT0"', environment: { variables: [{ name: "PORT0", value: "31005" }] } };
const taskInfos = [
  { ...task, name: "web", resources: [scalar("cpus", 0.5), scalar("mem", 256)], command, labels: { labels: [{ key: "team", value: "shop" }] } },
];
const accept = Call.create({
  type: Call_Type.ACCEPT,
  frameworkId: offer.frameworkId,
  accept: { offerIds: [offer.id], operations: [{ type: 1, launch: { taskInfos } }], filters: { refuseSeconds: 5 } },
});

interface Costs {
  readonly json: number;
  readonly protobuf: number;
  readonly node: number;
}

export const json: Benchmark = async ({ rounds = ROUNDS }) => {
  const written = (event: Event): Costs => {
    const plain: unknown = JSON.parse(encodeJson(Event, event));
    return compare(rounds, {
      json: () => Buffer.from(encodeJson(Event, event), "latin1"),
      protobuf: () => Event.encode(event).finish(),
      node: () => Buffer.from(JSON.stringify(plain)),
    });
  };
  const text = Buffer.from(encodeJson(Call, accept));
  const bytes = Call.encode(accept).finish();
  const read = compare(rounds, {
    json: () => decodeJson(Call, text),
    protobuf: () => Call.decode(bytes),
    node: () => JSON.parse(text.toString()) as unknown,
  });
  const costs = { update: written(update), offers: written(offers), accept: read };
  return {
    report: { json_us: costs },
    lines: [
      line("JSON: an UPDATE written, µs", costs.update),
      line("JSON: OFFERS of 5 written, µs", costs.offers),
      line(`JSON: an ACCEPT of ${text.length} bytes read, µs`, costs.accept),
    ],
    conditions: [`JSON: the best of ${rounds} rounds of ${MESSAGES} messages; node's JSON.parse and JSON.stringify of the same text`],
  };
};

function line(name: string, { json: own, protobuf, node }: Costs): Line {
  return { name, value: `${own}  protobuf ${protobuf}  node's JSON ${node}` };
}

/** Interleaves the codecs, so that temporary load on the machine affects all of them equally. */
function compare(rounds: number, codecs: { readonly [K in keyof Costs]: () => unknown }): Costs {
  const best = { json: Infinity, protobuf: Infinity, node: Infinity };
  for (let turn = 0; turn < rounds; turn++) {
    for (const name of ["json", "protobuf", "node"] as const) {
      const before = performance.now();
      for (let i = 0; i < MESSAGES; i++) codecs[name]();
      best[name] = Math.min(best[name], round(((performance.now() - before) * 1_000) / MESSAGES));
    }
  }
  return best;
}
