/** Reads /mesarch/v1/leader with nothing but its description in docs/protocol/mesos-api.md. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { LeaderView } from "../../../src/wire/gen/mesarch/v1/cluster.ts";
import { RecordDecoder } from "../../../src/wire/recordio.ts";
import { Collector } from "../../support/collector.ts";
import { ownCluster } from "../own-cluster.ts";

const [section] = /^### The leader stream$[^]*?^## /m.exec(readFileSync(join(import.meta.dirname, "../../../docs/protocol/mesos-api.md"), "utf8"));
const fields = [...section.matchAll(/^\| `(\w+)` \| (\d+) \| `(\w+)` \| `(repeated )?(\w+)` \|/gm)];

/** Decodes a message by the manual's table. Throws on a field that the table lacks. */
function decode(message: string, bytes: Uint8Array) {
  const reader = new BinaryReader(bytes);
  const decoded = {};
  while (reader.pos < reader.len) {
    const [number] = reader.tag();
    const row = fields.find((field) => field[1] === message && Number(field[2]) === number);
    assert.ok(row, `field ${number} of ${message} is not documented`);
    const [name, repeated, type] = row.slice(3);
    const value = ["string", "bool", "uint64"].includes(type) ? reader[type]() : decode(type, reader.bytes());
    decoded[name] = repeated ? [...(decoded[name] ?? []), value] : value;
  }
  return decoded;
}

test("the leader stream is as the manual describes it, before and after a failover", async (t) => {
  const httpPorts = await freePorts(2);
  const cluster = await ownCluster(t, { masters: 2, agents: 0, etcd: { members: 1 }, httpPorts });
  const masters = cluster.masters.map(({ name }, i) => ({ name, address: `127.0.0.1:${httpPorts[i]}` }));
  const leaderProcess = await cluster.leader();
  const [leader, standby] = leaderProcess.name === masters[0].name ? masters : masters.toReversed();
  const { clusterId } = await cluster.operator.status();

  const request = get(`http://${standby.address}${/`GET (\S+)`/.exec(section)[1]}`, { headers: { Accept: "application/json" } });
  const [response] = await once(request, "response");
  t.is(response.statusCode, 200);
  t.is(response.headers["content-type"], /`Content-Type: (\S+)`/.exec(section)[1]);
  const views = new Collector();
  const records = new RecordDecoder(65_536);
  response.on("data", (chunk) => {
    for (const record of records.push(chunk)) views.add(decode("LeaderView", record));
  });
  t.teardown(() => request.destroy());

  await views.until("a view with both masters", () => views.last?.masters?.length === 2 && views.last.leader === leader.name);
  const before = views.last;
  const common = { cluster_id: clusterId, master: standby.name };
  t.deepEqual(
    { ...before, masters: before.masters.toSorted((a, b) => a.name.localeCompare(b.name)) },
    { ...common, leader: leader.name, leader_address: leader.address, epoch: before.epoch, masters },
  );

  await cluster.kill(leaderProcess);
  await views.until("the standby leads", () => views.last.leading);
  t.like(views.last, { ...common, leading: true, leader: standby.name, leader_address: standby.address });
  t.is(views.last.epoch.generation, before.epoch.generation);
  t.true(views.last.epoch.revision > before.epoch.revision);
});

test("the manual describes the fields that a healthy new cluster may omit", (t) => {
  const view = LeaderView.fromPartial({ obstacle: "etcd is down", epoch: { generation: 2, revision: 7 } });
  t.deepEqual(decode("LeaderView", LeaderView.encode(view).finish()), { obstacle: "etcd is down", epoch: { generation: 2n, revision: 7n } });
});
