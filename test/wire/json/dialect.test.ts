/** The Mesos JSON dialect, checked against known examples. */
import test from "ava";
import { sameContent } from "../../../src/util/base/same-content.ts";
import { CountingReader } from "../../../src/wire/counting-reader.ts";
import { Call as MasterCall, Response_Type as ResponseType, Response } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import {
  CommandInfo,
  ContainerID,
  FrameworkInfo,
  HealthCheck,
  Labels,
  Resource,
  TaskInfo,
  TaskStatus,
  TimeInfo,
  Unavailability,
  Value_Scalar,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type, Event, Event_Type, OfferConstraints } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { decodeJson, encodeJson, JsonError } from "../../../src/wire/json/index.ts";

const id = (value: string) => ({ value });

test("a SUBSCRIBE as in the documentation of Mesos", (t) => {
  const text = `{
    "type": "SUBSCRIBE",
    "subscribe": {
      "framework_info": {
        "user": "foo", "name": "Example HTTP Framework", "roles": ["test"],
        "capabilities": [{"type": "MULTI_ROLE"}]
      }
    }
  }\n`;
  const frameworkInfo = FrameworkInfo.create({ user: "foo", name: "Example HTTP Framework", roles: ["test"], capabilities: [{ type: 6 }] });
  const call = Call.create({ type: Call_Type.SUBSCRIBE, subscribe: { frameworkInfo } });
  t.like(decodeJson(Call, text), { type: 1, subscribe: { frameworkInfo: { user: "foo", roles: ["test"], capabilities: [{ type: 6 }] } } });
  t.deepEqual(Call.encode(decodeJson(Call, text)).finish(), Call.encode(call).finish());
});

test("events are encoded on one line, with fields in Mesos order and defaults for unset fields", (t) => {
  const subscribed = { frameworkId: id("f-0000"), heartbeatIntervalSeconds: 15, masterInfo: { id: "m", ip: 16777343, hostname: "h1" } };
  t.is(
    encodeJson(Event, Event.create({ type: Event_Type.SUBSCRIBED, subscribed })),
    '{"type":"SUBSCRIBED","subscribed":{"framework_id":{"value":"f-0000"},"heartbeat_interval_seconds":15.0,' +
      '"master_info":{"id":"m","ip":16777343,"port":5050,"hostname":"h1"}}}',
  );
  t.is(encodeJson(Event, { type: Event_Type.HEARTBEAT }), '{"type":"HEARTBEAT"}');
  const status = TaskStatus.create({ taskId: id("t"), state: 1, timestamp: 1.5e9, uuid: Buffer.from("bytes") });
  t.is(encodeJson(TaskStatus, status), '{"task_id":{"value":"t"},"state":"TASK_RUNNING","timestamp":1500000000.0,"uuid":"Ynl0ZXM="}');
  t.is(
    encodeJson(FrameworkInfo, FrameworkInfo.create({ user: "u", name: "n" })),
    '{"user":"u","name":"n","failover_timeout":0.0,"checkpoint":false}',
  );
  t.is(encodeJson(CommandInfo, CommandInfo.create({ value: "id" })), '{"shell":true,"value":"id"}');
  t.regex(encodeJson(HealthCheck, HealthCheck.create({ http: { port: 80 } })), /"consecutive_failures":3,.*"http":\{"protocol":"IPv4","port":80\}/);
  t.is(encodeJson(Labels, Labels.create()), "{}");
});

test("numbers are encoded as JSON numbers without loss of precision", (t) => {
  const time = (nanoseconds: bigint): string => encodeJson(TimeInfo, { nanoseconds });
  t.is(time(9223372036854775807n), '{"nanoseconds":9223372036854775807}');
  t.is(time(-9007199254740993n), '{"nanoseconds":-9007199254740993}');
  const doubles = [0, -0, 5, 0.1, 1e21, 1.5e300, 5e-324, 123456789012345680000, Infinity, -Infinity, NaN];
  t.deepEqual(
    doubles.map((value) => encodeJson(Value_Scalar, { value }).slice(9, -1)),
    ["0.0", "-0.0", "5.0", "0.1", "1e21", "1.5e300", "5e-324", "123456789012345680000.0", '"Infinity"', '"-Infinity"', '"NaN"'],
  );
});

test("F2: strings are encoded as ASCII", (t) => {
  t.is(
    encodeJson(TaskInfo, TaskInfo.create({ name: '"\\\n\t\0\x7fé€😀\ud800' })),
    String.raw`{"name":"\"\\\n\t\u0000\u007f\u00e9\u20ac\ud83d\ude00\ud800"}`,
  );
});

test("unknown enum numbers and unknown fields are omitted", (t) => {
  t.is(encodeJson(Event, { type: 99 as Event_Type }), "{}");
  t.is(encodeJson(Event, Event.decode(Buffer.from([0x08, 0x08, 0xba, 0x3e, 1, 5]))), '{"type":"HEARTBEAT"}');
});

/** Calls in JSON as real clients write it, and the expected result of decoding each. */
const accepted: readonly (readonly [what: string, text: string, call: Partial<Call>])[] = [
  ["J1: null is absent", '{"type":null,"accept":null,"framework_id":null}', {}],
  [
    "J1: null in a list and as a list",
    '{"accept":{"offer_ids":[null,{"value":"o"}],"operations":null}}',
    { accept: { offerIds: [id("o")], operations: [] } },
  ],
  [
    "the last of two values counts",
    '{"type":"KILL","type":"ACCEPT","revive":{"roles":["a"]},"revive":{"roles":["b"]}}',
    { type: 3, revive: { roles: ["b"] } },
  ],
  ["J1: null after a value", '{"type":"KILL","type":null}', {}],
  ["J10: a single string for a list", '{"revive":{"roles":"a"}}', { revive: { roles: ["a"] } }],
  ["J10: a single object for a list", '{"decline":{"offer_ids":{"value":"o"}}}', { decline: { offerIds: [id("o")] } }],
  ["lists in a list", '{"revive":{"roles":[["a",["b"]],[],"c"]}}', { revive: { roles: ["a", "b", "c"] } }],
  [
    "J3: unknown names",
    '{"Filters":{},"slave_id":{"value":[{}]},"__proto__":{"type":"KILL"},"constructor":1,"":0,"toString":[true,false,null,-1.5e3]}',
    {},
  ],
  [
    "J4: unknown names of enums",
    '{"type":"NEW","subscribe":{"framework_info":{"user":"","name":"","capabilities":[{"type":"NEW"}]}}}',
    {
      subscribe: { frameworkInfo: { user: "", name: "", roles: [], capabilities: [{}], offerFilters: {} }, suppressedRoles: [] },
    },
  ],
  [
    "escapes in names and strings",
    String.raw`{"\u0074ype":"K\u0049LL","revive":{"roles":["\ud83d\ude00\/\u0000","é"]}}`,
    { type: 6, revive: { roles: ["😀/\0", "é"] } },
  ],
  [
    "bytes in base64 with white space, without padding",
    String.raw`{"acknowledge":{"agent_id":{"value":"a"},"task_id":{"value":"t"},"uuid":" Yn\nl0 ZXM"}}`,
    {
      acknowledge: { agentId: id("a"), taskId: id("t"), uuid: new Uint8Array(Buffer.from("bytes")) },
    },
  ],
  [
    "J2: a number in quotes",
    '{"decline":{"offer_ids":[],"filters":{"refuse_seconds":"5.5"}}}',
    { decline: { offerIds: [], filters: { refuseSeconds: 5.5 } } },
  ],
  ["J2: Infinity", '{"decline":{"filters":{"refuse_seconds":"Infinity"}}}', { decline: { offerIds: [], filters: { refuseSeconds: Infinity } } }],
  ["J2: NaN", '{"decline":{"filters":{"refuse_seconds":"NaN"}}}', { decline: { offerIds: [], filters: { refuseSeconds: NaN } } }],
];

for (const [what, text, call] of accepted) {
  test(`read: ${what}`, (t) => {
    t.true(sameContent(decodeJson(Call, text), call));
    t.true(sameContent(decodeJson(Call, Buffer.from(` ${text}\r\n`)), call));
  });
}

test("J2: booleans and integers in quotes, with a fraction or an exponent", (t) => {
  t.like(decodeJson(CommandInfo, '{"shell":"true","uris":[{"value":"u","extract":" false "}]}'), { shell: true, uris: [{ extract: false }] });
  const port = (text: string): number | undefined => decodeJson(HealthCheck, `{"tcp":{"port":${text}}}`).tcp?.port;
  t.deepEqual(['"31000"', "31000.0", "3.1e4", "31000.9", "-0"].map(port), [31000, 31000, 31000, 31000, 0]);
  const time = (text: string): bigint => decodeJson(TimeInfo, `{"nanoseconds":${text}}`).nanoseconds!;
  t.deepEqual(["9223372036854775807", '"-9223372036854775808"', "1100000000.0000002", "1e18", "9007199254740993"].map(time), [
    9223372036854775807n,
    -9223372036854775808n,
    1100000000n,
    10n ** 18n,
    9007199254740993n,
  ]);
});

test("any map key is preserved, including __proto__ and constructor", (t) => {
  const text = '{"role_constraints":{"__proto__":{"groups":[{}]},"constructor":{},"none":null}}';
  const read = decodeJson(OfferConstraints, text);
  const received = OfferConstraints.decode(OfferConstraints.encode(read).finish());
  for (const { roleConstraints } of [read, received]) {
    t.deepEqual(Object.keys(roleConstraints), ["__proto__", "constructor"]);
    t.is(roleConstraints["toString"], undefined);
    t.deepEqual(roleConstraints["__proto__"]?.groups.length, 1);
  }
  t.is(encodeJson(OfferConstraints, received), '{"role_constraints":{"__proto__":{"groups":[{}]},"constructor":{}}}');
  t.is(({} as { groups?: unknown }).groups, undefined);
});

test("a protobuf Duration is an ordinary JSON object", (t) => {
  const call = decodeJson(MasterCall, '{"type":"DRAIN_AGENT","drain_agent":{"agent_id":{"value":"a"},"max_grace_period":{"seconds":600}}}');
  t.is(call.drainAgent?.maxGracePeriod?.seconds, 600n);
  t.is(
    encodeJson(MasterCall, call),
    '{"type":"DRAIN_AGENT","drain_agent":{"agent_id":{"value":"a"},"max_grace_period":{"seconds":600},"mark_gone":false}}',
  );
  t.is(
    encodeJson(Response, Response.create({ type: ResponseType.GET_HEALTH, getHealth: { healthy: true } })),
    '{"type":"GET_HEALTH","get_health":{"healthy":true}}',
  );
});

const deep = (levels: number): string => `{"value":"c","parent":`.repeat(levels) + `{"value":"c"}` + "}".repeat(levels);

/** Invalid inputs and their error messages. */
const refused: readonly (readonly [text: string, message: string])[] = [
  ["", "an object is expected, not the end"],
  ["[]", "an object is expected, not a list"],
  ["null", "an object is expected, not null"],
  ["{", "a name in quotes is expected, not the end"],
  ["{}}", 'the end is expected, not "}" at 2'],
  ["{}{}", "the end is expected, not an object"],
  ["{'a':1}", 'a name in quotes is expected, not "\'" at 1'],
  ['{"type" "KILL"}', '":" is expected, not a string'],
  ['{"type":"KILL",}', 'a name in quotes is expected, not "}" at 15'],
  ['{"type":"KILL";}', '"," or "}" is expected, not ";" at 14'],
  ['{"type":"KILL', "type: unterminated string"],
  ['{"type":"K\nILL"}', "type: a string contains a control character; escape it"],
  [String.raw`{"type":"\x"}`, "type: a string contains an invalid escape sequence"],
  [String.raw`{"revive":{"roles":["a","\ud83d"]}}`, "revive.roles[1]: a string contains an unpaired surrogate"],
  ['{"type":6}', "type: a string is expected, not a number"],
  ['{"kill":[]}', "kill: an object is expected, not a list"],
  ['{"kill":{}}', "kill.task_id: a required field is missing"],
  ['{"kill":{"task_id":null}}', "kill.task_id: a required field is missing"],
  ['{"decline":{"offer_ids":[{"value":"a"},{"value":true}]}}', "decline.offer_ids[1].value: a string is expected, not true"],
  ['{"decline":{"offer_ids":["a"]}}', "decline.offer_ids[0]: an object is expected, not a string"],
  ['{"decline":{"filters":{"refuse_seconds":"soon"}}}', 'decline.filters.refuse_seconds: a number is expected, not "s" at 0'],
  ['{"decline":{"filters":{"refuse_seconds":1e999}}}', "decline.filters.refuse_seconds: the number is too large"],
  ['{"decline":{"filters":{"refuse_seconds":01}}}', "decline.filters.refuse_seconds: 01 is not a valid number"],
  [`{"x":${"9".repeat(2_000)}}`, "a number of more than 1000 characters"],
  [
    '{"update_framework":{"offer_constraints":{"role_constraints":{"a\\u202eb":1}}}}',
    "update_framework.offer_constraints.role_constraints.a?b: an object is expected, not a number",
  ],
  ['{"acknowledge":{"uuid":"a-b_"}}', "acknowledge.uuid: Base64 is expected"],
  [`{"x":${"[".repeat(1_000_000)}`, "objects and lists are nested more than 64 levels deep"],
  [Buffer.from([0x7b, 0xc3, 0x28]).toString("latin1"), "a name in quotes is expected, not the byte 0xc3 at 1"],
];

for (const [text, message] of refused) {
  test(`refused: ${text.slice(0, 60)}`, (t) => {
    t.throws(() => decodeJson(Call, text), { instanceOf: JsonError, message });
  });
}

test("out-of-range numbers, unknown required enums and missing required fields are rejected", (t) => {
  const refusal = (type, text: string): string => t.throws(() => decodeJson(type, text), { instanceOf: JsonError }).message;
  t.is(refusal(HealthCheck, '{"tcp":{"port":-1}}'), "tcp.port: a number from 0 to 4294967295 is expected");
  t.is(
    refusal(TimeInfo, '{"nanoseconds":9223372036854775808}'),
    "nanoseconds: a number from -9223372036854775808 to 9223372036854775807 is expected",
  );
  t.is(
    refusal(TimeInfo, `{"nanoseconds":1${"0".repeat(900)}}`),
    "nanoseconds: a number from -9223372036854775808 to 9223372036854775807 is expected",
  );
  t.is(refusal(Resource, '{"name":"cpus","type":"NEW"}'), "type: unknown enum value");
  t.is(refusal(Unavailability, "{}"), "start: a required field is missing");
});

test("a message at the nesting limit is decoded and survives protobuf encoding; a deeper one is rejected", (t) => {
  const nested = decodeJson(ContainerID, deep(63));
  t.notThrows(() => ContainerID.decode(ContainerID.encode(nested).finish()));
  const { message } = t.throws(() => decodeJson(ContainerID, deep(64)), { instanceOf: JsonError });
  t.true(message.length < 300, message);
});

test("the element limit counts JSON as it counts protobuf, so a small input cannot use much memory", (t) => {
  const call = Call.create({ revive: { roles: Array.from({ length: 1_000 }, () => "") } });
  const [text, bytes] = [encodeJson(Call, call), Call.encode(call).finish()];
  const maxElements = 2_002;
  t.is(decodeJson(Call, text, maxElements).revive?.roles.length, 1_000);
  t.is(Call.decode(new CountingReader(bytes, maxElements)).revive?.roles.length, 1_000);
  t.throws(() => decodeJson(Call, text, maxElements - 1), {
    instanceOf: JsonError,
    message: "revive.roles[999]: more than 2001 elements in a message",
  });
  t.throws(() => Call.decode(new CountingReader(bytes, maxElements - 1)), { message: "more than 2001 elements in a message" });
  t.throws(() => decodeJson(Call, `{"unknown":[${Array(1_000).fill("{}").join()}]}`, 1_000), { instanceOf: JsonError });
});
