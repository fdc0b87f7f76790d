/** Malformed and abusive HTTP requests. Each gets a response, and the master keeps working. */
import * as fc from "fast-check";
import test from "ava";
import { limits } from "../../src/core/model/bounds/limits.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { FrameworkRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { encodeJson } from "../../src/wire/json/index.ts";
import { rawRequest, RawClient } from "../api/http/raw-client.ts";
import { subscribe, subscription } from "../support/api-framework.ts";
import { overHttp } from "../support/scheduler-transports.ts";
import { runs } from "../support/property-runs.ts";
import { Rig, until } from "./rig.ts";

const FORMS = ["application/json", "application/x-protobuf"] as const;

const send = async (rig: Rig, type: string, body: string | Buffer): Promise<number> => {
  const response = await rawRequest(
    rig.http,
    "POST /api/v1/scheduler",
    `Content-Type: ${type}\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`,
    body,
  );
  return Number(response.split(" ")[1]);
};

test("random, truncated and corrupted bodies are rejected", async (t) => {
  await using rig = await Rig.start();
  const call = Call.fromPartial({ type: Call_Type.REVIVE, frameworkId: { value: "f" }, revive: { roles: ["a", "b"] } } as never);
  const bodies = { "application/json": Buffer.from(encodeJson(Call, call)), "application/x-protobuf": Buffer.from(Call.encode(call).finish()) };
  for (const form of FORMS) {
    const change = fc.record({ at: fc.nat(), byte: fc.integer({ min: 0, max: 255 }) });
    const changes = fc.array(change, { minLength: 1, maxLength: 4 }).map((all) => {
      const body = Buffer.from(bodies[form]);
      for (const { at, byte } of all) body[at % body.length] = byte;
      return body;
    });
    const cut = fc.nat().map((length) => bodies[form].subarray(0, length % bodies[form].length));
    const garbage = fc.uint8Array().map((bytes) => Buffer.from(bytes));
    // Each body either names an unknown framework or is not a valid call.
    await fc.assert(
      fc.property(fc.oneof(changes, cut, garbage), async (body) => (await send(rig, form, body)) === 400),
      runs(100),
    );
  }
  t.is(await rig.trouble(), undefined);
});

test("deep nesting, huge numbers, lone surrogates, NUL and prototype property names are rejected and have no effect", async (t) => {
  await using rig = await Rig.start();
  const revive = (roles: string): string => `{"type":"REVIVE","framework_id":{"value":"f"},"revive":{"roles":${roles}}}`;
  for (const body of [
    "",
    "null",
    "[]",
    "{}",
    "{",
    '"SUBSCRIBE"',
    "1e999999",
    `${"[".repeat(100_000)}${"]".repeat(100_000)}`,
    `${'{"a":'.repeat(100_000)}1${"}".repeat(100_000)}`,
    revive('["\\ud800"]'),
    revive('["\\u0000"]'),
    revive(`[${"1".repeat(100_000)}]`),
    revive('{"__proto__":{"polluted":1},"constructor":{"prototype":{"polluted":1}}}'),
    '{"__proto__":{"type":"REVIVE"},"framework_id":{"value":"__proto__"}}',
    '{"type":"TEARDOWN","framework_id":{"value":"constructor"}}',
    `{"type":"REVIVE","x":${"[1],".repeat(10).slice(0, -1)}}`,
  ]) {
    t.is(await send(rig, "application/json", body), 400, body.slice(0, 80));
  }
  t.is(({} as { polluted?: number }).polluted, undefined);
  t.is(await rig.trouble(), undefined);
});

test("13.4 a call with too many elements is rejected, as JSON and as protobuf", async (t) => {
  const task = TaskInfo.fromPartial({ name: "", taskId: { value: "t" }, agentId: { value: "a" }, command: { value: "" } } as never);
  const call = Call.fromPartial({ type: Call_Type.ACCEPT, frameworkId: { value: "f" }, accept: { operations: [{ launch: {} }] } } as never);
  const count = limits.callWords / 8;
  // For JSON, encode the task once and repeat the string.
  const json = encodeJson(Call, call).replace(
    /"launch":\{.*?\}/,
    `"launch":{"task_infos":[${Array(count).fill(encodeJson(TaskInfo, task)).join()}]}`,
  );
  call.accept!.operations[0]!.launch!.taskInfos = Array(count).fill(task);
  const bytes = Buffer.from(Call.encode(call).finish());
  await using rig = await Rig.start();
  t.is(await send(rig, "application/x-protobuf", bytes), 400);
  t.is(await send(rig, "application/json", json), 400);
  t.is(await rig.trouble(), undefined);
});

test("10.5 a framework that does not read its stream is disconnected but not removed, and others are still served", async (t) => {
  await using rig = await Rig.start();
  using way = overHttp(rig.http, "application/json");
  const healthy = await subscribe(way);
  using stalled = new RawClient(rig.http);
  const body = encodeJson(Call, subscription({ id: { value: "deaf" }, failoverTimeout: 0 }));
  stalled.send(`POST /api/v1/scheduler HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  const [, stream] = /Mesos-Stream-Id: (\S+)/.exec(await stalled.until("HEARTBEAT"))!;
  stalled.pause();
  // The resulting updates far exceed the queue limit of one stream.
  const tasks = Array.from({ length: 20_000 }, (_, i) => ({ taskId: { value: `${i}`.padEnd(255, "-") } }));
  const reconcile = Call.fromPartial({ type: Call_Type.RECONCILE, frameworkId: { value: "deaf" }, reconcile: { tasks } } as never);
  for (let i = 0; i < 2; i += 1) t.is((await way.call(reconcile, stream)).code, 202);
  await until(() => rig.telemetry.lines.some(({ message }) => message.includes("does not read")), "the end of the stream");
  const frameworkStatus = (): string | undefined => FrameworkRecord.decode(rig.rows().get("f/deaf")!).standing?.$case;
  await until(() => frameworkStatus() !== "subscribed", "the end of the subscription");
  t.is(frameworkStatus(), "disconnectedAt");
  t.is((await healthy.call({ type: Call_Type.REVIVE })).code, 202);
  t.is(await rig.trouble(), undefined);
});
