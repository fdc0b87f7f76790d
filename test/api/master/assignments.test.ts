/** The masters' answers about the data that an agent needs, and the calls of agents and frameworks that ask for them. */
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { promisify } from "node:util";
import test from "ava";
import { checkAssignment } from "../../../src/api/master/assignments.ts";
import { fetchChecker } from "../../../src/api/grpc/assignment-client.ts";
import { copyLabel } from "../../../src/core/model/volumes/copy-labels.ts";
import { FILL_FROM_PARAMETER, mountParameter } from "../../../src/core/model/images/image-mounts.ts";
import { OWNER_LABEL } from "../../../src/core/model/access/task-owner.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { assignmentsIn } from "../../../src/core/views/assignments.ts";
import { checkAssignment as askMaster } from "../../../src/sdk/operator/check-assignment.ts";
import { Channels } from "../../../src/sdk/transport/channels.ts";
import { DelegationServiceService } from "../../../src/wire/gen/mesarch/v1/delegation.ts";
import { AgentRecord, FrameworkRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { reserved, volume } from "../../core/master/operations/builders.ts";

const NEVER = new AbortController().signal;
const POLICY = { trustedFrameworks: new Map([["services", "services"]]) };
const [SERVICES, SOURCE_AGENT] = [
  { kind: "framework", principal: "services" },
  { kind: "agent", principal: "key-a" },
] as const;
const LAUNCH = "0".repeat(32);
const DIGEST = `sha256:${"1".repeat(64)}`;
const IMAGE = `uploads.mesarch/app@${DIGEST}`;
const SOURCE = { agentId: "a", address: "a:1", volumeId: "live" };
const FOLLOW = { action: "follow", lineage: "l", generation: 1, source: SOURCE, everySeconds: 60, keep: { hourly: 0, daily: 0 } };
const FETCH = {
  ...{ source: SOURCE, target: { agentId: "b", address: "b:1", volumeId: "copy" }, lineage: "l", generation: 1, purpose: "round", snapshots: [] },
  ownership: { role: "db", principal: "services", owner: "" },
};
/** Each of these rows entitles its agent to nothing. */
const VOID = [{ adopted: true }, { kill: { graceMs: 0 } }, { settled: true }, { latestState: TaskState.TASK_FAILED }, { agentId: "a" }];

/** The agent `b` has one task of bob. */
function withTask({ instruction, ...info }: any, row: object = {}): Tables {
  const tables = new Tables();
  for (const id of ["a", "b"]) tables.apply({ table: "agents", id, record: AgentRecord.fromPartial({ principal: `key-${id}` }) });
  tables.apply({ table: "frameworks", id: "f", record: FrameworkRecord.fromPartial({ info: { principal: "services" } }) });
  const labels = [{ key: OWNER_LABEL, value: "bob" }, ...(instruction ? [copyLabel(instruction)] : [])];
  const resources = [volume("copy", 64, "services", reserved("disk", 64, ["db"], "services"))];
  const base = { launchId: LAUNCH, frameworkId: "f", agentId: "b", role: "db", latestState: TaskState.TASK_STAGING };
  const record = {
    ...TaskRecord.fromPartial(base),
    info: { ...TaskInfo.fromPartial({ taskId: { value: "t" }, labels: { labels }, ...info }), resources },
  };
  tables.apply({ table: "tasks", id: LAUNCH, record });
  tables.apply({ table: "tasks", id: LAUNCH, record: { ...tables.tasks.get(LAUNCH)!, ...row } });
  return tables;
}

function needsImage(tables: Tables, more: object = {}, caller: any = SERVICES): boolean {
  const data = { $case: "images", value: { owner: "bob", digests: [DIGEST], ...more } } as const;
  return checkAssignment(POLICY, assignmentsIn(tables), { agentPrincipal: "key-b", data }, caller).isAssigned;
}

function needsSnapshot(tables: Tables, more: object = {}, agentPrincipal = "key-b", caller: any = SOURCE_AGENT): boolean {
  return checkAssignment(POLICY, assignmentsIn(tables), { agentPrincipal, data: { $case: "snapshot", value: { ...FETCH, ...more } } }, caller)
    .isAssigned;
}

test("23.6: an agent needs the uploaded images with which its tasks start, and those of its copies", (t) => {
  const image = { docker: { name: IMAGE } };
  const places = [
    { container: { docker: { image: IMAGE } } },
    { container: { mesos: { image } } },
    { container: { volumes: [{ image }] } },
    { container: { docker: { image: "nginx", parameters: [mountParameter(FILL_FROM_PARAMETER, "/data", IMAGE)] } } },
    { executor: { container: { docker: { image: IMAGE } } } },
    { instruction: { ...FOLLOW, images: [{ reference: IMAGE, isCached: true }] } },
  ];
  for (const place of places) {
    const tables = withTask(place);
    t.true(needsImage(tables), JSON.stringify(place));
    t.false(needsImage(tables, { owner: "eve" }));
    t.false(needsImage(tables, { digests: [DIGEST.replaceAll("1", "2")] }));
    for (const row of VOID) t.false(needsImage(withTask(place, row)), JSON.stringify(row));
    t.is(needsImage(withTask(place, { latestState: TaskState.TASK_RUNNING })), "instruction" in place);
    tables.apply({ table: "tasks", id: LAUNCH, record: undefined });
    t.deepEqual([...tables.tasks.uploads.launchesOf(DIGEST, new Set(["b"]))], []);
  }
  t.true(needsImage(withTask({ ...places[0], labels: undefined }), { owner: "services" }), "a task without an owner is its framework's");
});

test("23.6: the check of an image reads only the tasks of the agent that asks", (t) => {
  const tables = withTask({ container: { docker: { image: IMAGE } } });
  const record = tables.tasks.get(LAUNCH)!;
  for (let i = 1; i <= 50; i += 1) {
    const [id, agentId] = [String(i).padStart(32, "0"), `agent${i}`];
    tables.apply({ table: "agents", id: agentId, record: AgentRecord.fromPartial({ principal: "shared" }) });
    tables.apply({ table: "tasks", id, record: { ...record, launchId: id, agentId, info: { ...record.info!, taskId: { value: id } } } });
  }
  const get = tables.tasks.get.bind(tables.tasks);
  let reads = 0;
  tables.tasks.get = (id) => ((reads += 1), get(id));
  const ask = (principal: string, owner = "bob") => ((reads = 0), [assignmentsIn(tables).needsImage(principal, { owner, digests: [DIGEST] }), reads]);
  t.deepEqual(
    [ask("key-a"), ask("key-b", "eve"), ask("shared")],
    [
      [false, 0],
      [false, 1],
      [true, 1],
    ],
  );
  tables.apply({ table: "agents", id: "b", record: AgentRecord.fromPartial({ principal: "new" }) });
  t.deepEqual(
    [ask("key-b"), ask("new")],
    [
      [false, 0],
      [true, 1],
    ],
  );
});

test("21.1: an agent needs exactly the snapshots that its instruction names", (t) => {
  const seed = { source: SOURCE, lineage: "l", snapshot: "1-1" };
  const cases = [
    [FOLLOW, { purpose: "round" }, { generation: 2 }],
    [{ ...FOLLOW, action: "handover" }, { purpose: "handover" }, { generation: 2 }],
    [{ ...FOLLOW, action: "write", lineage: "new", seed }, { purpose: "seed", snapshot: "1-1" }, { snapshot: "1-2" }],
  ] as const;
  for (const [instruction, request, other] of cases) {
    const tables = withTask({ instruction });
    t.true(needsSnapshot(tables, request));
    t.false(needsSnapshot(tables, request, "key-c"));
    const wrong = [
      other,
      { lineage: "m" },
      { source: { ...SOURCE, volumeId: "other" } },
      { ownership: { ...FETCH.ownership, owner: "victim" } },
      ...cases.flatMap(([, { purpose }]) => (purpose === request.purpose ? [] : [{ purpose }])),
    ];
    for (const change of wrong) t.false(needsSnapshot(tables, { ...request, ...change }), JSON.stringify(change));
    for (const row of VOID) t.false(needsSnapshot(withTask({ instruction }, row), request), JSON.stringify(row));
  }
});

test("only a trusted framework may ask about images, and only the source about a snapshot", (t) => {
  const tables = withTask({ instruction: FOLLOW });
  const others = [
    { kind: "framework", principal: "key-a" },
    { kind: "agent", principal: "key-b" },
    { kind: "anybody", principal: "" },
  ];
  for (const caller of [...others, SOURCE_AGENT]) t.throws(() => needsImage(tables, {}, caller));
  for (const caller of [...others, SERVICES]) t.throws(() => needsSnapshot(tables, {}, "key-b", caller), { code: "refused" });
});

test("one master's confirmation is enough, and a server that lacks the call confirms nothing", async (t) => {
  const start = async (handle?: (callback) => void): Promise<string> => {
    const server = new Server();
    if (handle) server.addService(DelegationServiceService, { checkAssignment: (_, callback) => handle(callback) });
    t.teardown(() => server.forceShutdown());
    return `127.0.0.1:${await promisify(server.bindAsync.bind(server))("127.0.0.1:0", ServerCredentials.createInsecure())}`;
  };
  const [yes, no] = await Promise.all([true, false].map((isAssigned) => start((callback) => callback(null, { isAssigned }))));
  const [failing, hanging, old] = [await start((callback) => callback(new Error("starting"))), await start(() => {}), await start()];
  const ask = (masters: string[]) => fetchChecker(() => masters, undefined)({ ...FETCH, caller: "key-b" } as never, NEVER);
  t.deepEqual(await Promise.all([[no, hanging, yes], [no, old], [old], [failing, no], [failing], []].map(ask)), [
    true,
    false,
    undefined,
    false,
    undefined,
    undefined,
  ]);
  using channels = new Channels(undefined);
  const check = (address: string) => askMaster(channels, address, { agentPrincipal: "" }, 60_000, NEVER);
  t.deepEqual(await Promise.all([yes, no].map(check)), [true, false]);
  await t.throwsAsync(check(old));
});
