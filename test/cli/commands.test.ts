import { status as grpc } from "@grpc/grpc-js";
import test from "ava";
import { runCli } from "../../src/cli/program.ts";
import { Agents, Frameworks, LeaderHistory, Masters, OfferExplanations, RegistryPage, Status, Tasks, type OperatorRequest } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { FakeMaster } from "../support/fakes/fake-master.ts";
import { memoryIo, type MemoryIo } from "../support/fakes/memory-io.ts";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";

/** Runs one command line against a master that answers like this. */
async function mesarch(master: FakeMaster, ...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const io: MemoryIo = memoryIo({ MESARCH_MASTERS: master.address, MESARCH_TIMEOUT: `${WAIT_TIMEOUT_MS}ms` });
  const code = await runCli(args, io);
  // How long a first connection takes is the machine's affair.
  return { code, out: io.out(), err: io.err().replace(/^waiting for a leader: .*\n/gm, "") };
}

async function leading(): Promise<FakeMaster> {
  const master = await FakeMaster.start("m1");
  master.lead(5);
  return master;
}

const lastCall = (master: FakeMaster): OperatorRequest["call"] => master.operatorRequests.at(-1)?.call;

test("status shows one version, or the counts of a mixed cluster, without a warning", async (t) => {
  await using master = await leading();
  const versionLine = async (versions?: object): Promise<string | undefined> => {
    master.onOperator = () => ({ $case: "status", value: Status.fromPartial({ leader: "m1", versions }) });
    const { code, out } = await mesarch(master, "status");
    t.is(code, 0);
    return /^Version +(.*)/m.exec(out)?.[1];
  };
  t.is(await versionLine({ masters: { "0.2.0+aa": 3 }, agents: { "0.2.0+aa": 9 } }), "0.2.0+aa");
  t.is(
    await versionLine({ masters: { "0.2.0+aa": 2, "0.1.0": 1 }, agents: { "": 1, "0.1.0": 8 } }),
    "mixed: masters 0.1.0 (1), 0.2.0+aa (2); agents unknown (1), 0.1.0 (8)",
  );
  t.is(await versionLine(), undefined);
});

test("status on one screen; 5 when the cluster warns", async (t) => {
  await using master = await leading();
  const value = Status.fromPartial({ clusterId: "c1", leader: "m1", leaderAddress: "h:1", epoch: { generation: 1, revision: 5 }, ledForMs: 61_000, masters: 3, agentsIn: 2, tasks: { TASK_RUNNING: 4 } });
  master.onOperator = () => ({ $case: "status", value });
  const healthy = await mesarch(master, "status");
  t.is(healthy.code, 0);
  t.regex(healthy.out, /^Leader\s+m1 at h:1, epoch 1-5, for 1m1s$/m);
  t.regex(healthy.out, /^Tasks\s+4 running$/m);
  value.warnings.push("stalled: etcd does not answer");
  const unwell = await mesarch(master, "status", "-o", "json");
  t.is(unwell.code, 5);
  t.is(JSON.parse(unwell.out).status.warnings[0], "stalled: etcd does not answer");
});

for (const [signal, exit] of [["SIGINT", 130], ["SIGTERM", 143]] as const) {
  test(`what follows without end ends with ${exit} on ${signal}`, async (t) => {
    await using master = await leading();
    const io = memoryIo({ MESARCH_MASTERS: master.address });
    const onStop: typeof io.onStop = (callback) => (callback(signal), () => {});
    for (const args of [["events", "--follow"], ["task", "logs", "-f", "t1"]]) t.is(await runCli(args, { ...io, onStop }), exit, args.join(" "));
  });
}

test("the registry is printed no faster than it is read", async (t) => {
  await using master = await leading();
  const rows = ["a/1", "a/2"].map((key) => ({ key, json: "{}" }));
  master.onOperator = () => ({ $case: "registry", value: RegistryPage.fromPartial({ rows }) });
  const seen: string[] = [];
  const write = (data: string | Uint8Array): Promise<void> => {
    seen.push(JSON.parse(String(data)).key);
    return new Promise((resolve) => void setImmediate(() => resolve(void seen.push("read"))));
  };
  t.is(await runCli(["registry", "dump"], { ...memoryIo({ MESARCH_MASTERS: master.address }), stdout: { write } }), 0);
  t.deepEqual(seen, ["a/1", "read", "a/2", "read"]);
});

test("13.3 the store's size is told with its quota, or that nobody knows that", async (t) => {
  await using master = await leading();
  const sizes = [["size unknown", 0, 0], ["1MiB of 2GiB", 2 ** 20, 2 ** 31], ["1MiB, quota unknown", 2 ** 20, 0]] as const;
  for (const [said, storeUsedBytes, storeQuotaBytes] of sizes) {
    master.onOperator = () => ({ $case: "status", value: Status.fromPartial({ leader: "m1", storeUsedBytes, storeQuotaBytes }) });
    t.is(/^Store +(.*)$/m.exec((await mesarch(master, "status")).out)?.[1], said);
  }
});

test("why a framework gets no offers: in words, and by names for scripts", async (t) => {
  await using master = await leading();
  const explanations = [
    { agentId: "S1", hostname: "host1", role: "*", reason: "filtered", forMs: 4_000 },
    { agentId: "S2", hostname: "host2", role: "*", reason: "of a newer master" },
  ];
  master.onOperator = ({ call }) =>
    call?.$case === "explainOffers"
      ? { $case: "offerExplanations", value: OfferExplanations.fromPartial({ explanations: call.value.after === undefined ? explanations : [], next: undefined }) }
      : { $case: "frameworks", value: Frameworks.fromPartial({ frameworks: [{ id: "F1" }] }) };
  const { out } = await mesarch(master, "framework", "offers", "F");
  t.regex(out, /^S1 +host1 +\* +the framework declined these resources of the agent, for another 4s$/m);
  t.regex(out, /^S2 +host2 +\* +of a newer master$/m);
  const { items } = JSON.parse((await mesarch(master, "framework", "offers", "F1", "-o", "json")).out);
  t.like(items[0], { agentId: "S1", reason: "filtered", forMs: 4_000 });
});

test("masters, agents and past leaders as tables", async (t) => {
  await using master = await leading();
  master.onOperator = ({ call }) => {
    if (call?.$case === "listMasters") {
      return { $case: "masters", value: Masters.fromPartial({ masters: [{ name: "m1", role: "leader", address: "h:1", foldedRevision: 7, lastHeardMs: 0 }] }) };
    }
    if (call?.$case === "getLeaderHistory") {
      return { $case: "leaderHistory", value: LeaderHistory.fromPartial({ leaders: [{ epoch: { generation: 1, revision: 5 }, master: "m1", cause: "crash", phases: { electedMs: 24 } }] }) };
    }
    const scalar = (name: string, value: number) => ({ name, type: 0 as const, scalar: { value } });
    return {
      $case: "agents",
      value: Agents.fromPartial({
        agents: [{ id: "S1", record: { info: { hostname: "host1" }, standing: { $case: "in", value: true } }, connected: true, confirmed: true, total: [scalar("cpus", 4)], used: [scalar("cpus", 1.5)], tasks: 2 }],
      }),
    };
  };
  t.is((await mesarch(master, "master", "list")).out, "NAME  ROLE    ADDRESS  REVISION  HEARD  AGENTS  VERSION\nm1    leader  h:1             7  now         0  unknown\n");
  t.is((await mesarch(master, "agent", "list")).out, "ID  HOST   STATE      TASKS   CPUS  MEM  VERSION\nS1  host1  confirmed      2  1.5/4  0/0  unknown\n");
  t.regex((await mesarch(master, "leader", "history")).out, /1-5\s+m1\s+-\s+crash\s+-\s+24ms/);
});

test("13.13 nothing that the cluster says obeys a terminal's controls, in any form, nor do errors", async (t) => {
  await using master = await leading();
  const evil = "x\u001b]0;owned\u0007\u001b[2J\u009b31m\u202e\n";
  const info = { name: evil, taskId: { value: evil }, hostname: evil, roles: [evil], user: evil, resources: [] };
  const standing = { $case: "in" as const, value: true };
  master.onOperator = ({ call }) => {
    if (call?.$case === "getStatus") return { $case: "status", value: Status.fromPartial({ leader: evil, leaderAddress: evil, clusterId: evil, warnings: [evil] }) };
    if (call?.$case === "listAgents") return { $case: "agents", value: Agents.fromPartial({ agents: [{ id: evil, record: { info, address: evil, standing } }] } as never) };
    if (call?.$case === "listFrameworks") return { $case: "frameworks", value: Frameworks.fromPartial({ frameworks: [{ id: evil, record: { info } }] } as never) };
    if (call?.$case === "getLeaderHistory") return { $case: "leaderHistory", value: LeaderHistory.fromPartial({ leaders: [{ master: evil, cause: evil }] }) };
    return { $case: "tasks", value: Tasks.fromPartial({ tasks: [{ record: { info, frameworkId: evil, agentId: evil, status: { message: evil } } }] } as never) };
  };
  const commands = [["status"], ["events"], ["agent", "list"], ["framework", "list"], ["task", "list"], ["task", "inspect", "x"], ["leader", "history"]];
  for (const command of commands) {
    for (const form of ["table", "wide", "json", "yaml"]) {
      const { out, err } = await mesarch(master, ...command, "-o", form);
      t.notRegex(out + err, /[^\P{C}\n]/u, `${command.join(" ")} -o ${form}`);
      t.regex(out, /owned/);
    }
  }
  master.onOperator = () => ({ refuse: grpc.NOT_FOUND, details: evil });
  const { err } = await mesarch(master, "task", "inspect", evil);
  t.notRegex(err, /[^\P{C}\n]/u);
  t.regex(err, /owned/);
});

test("task list --all omits ended canaries only from tables, and counts them", async (t) => {
  await using master = await leading();
  const task = (value, frameworkName) => ({ record: { info: { taskId: { value } } }, frameworkName, finished: true });
  const tasks = [task("canary-1", "mesarch drill"), task("canary-2", "mesarch drill"), task("web-1", "services")];
  master.onOperator = () => ({ $case: "tasks", value: Tasks.fromPartial({ tasks }) });
  const list = async (...flags: string[]) => {
    const { out, err } = await mesarch(master, "task", "list", "--all", ...flags);
    return [[...new Set(out.match(/(canary|web)-\d/g))], err];
  };
  for (const flag of ["--output=json", "--output=yaml", "--canaries"]) t.deepEqual(await list(flag), [["canary-1", "canary-2", "web-1"], ""]);
  for (const flag of ["--output=table", "--output=wide"]) {
    t.deepEqual(await list(flag), [["web-1"], "omitted 2 ended test tasks of drills: add --canaries to list them\n"]);
  }
});

test("tasks: list, inspect, kill with a grace", async (t) => {
  await using master = await leading();
  const task = { record: { launchId: "l1", frameworkId: "f1", agentId: "S1", info: { name: "web", taskId: { value: "web-1" } } }, shownState: 1, agentAddress: "h:2" };
  master.onOperator = ({ call }) =>
    call?.$case === "killTask"
      ? { $case: "done", value: { message: "ordered" } }
      : { $case: "tasks", value: Tasks.fromPartial({ tasks: [task], truncated: call?.$case === "listTasks" }) };
  const listed = await mesarch(master, "task", "list", "--all", "--limit", "1");
  t.is(listed.out, "ID     NAME  STATE         HOST  FRAMEWORK  AGE  EXIT  PORTS\nweb-1  web   TASK_RUNNING  S1    f1           -     -  -\n");
  t.regex(listed.err, /more tasks match/);
  t.regex((await mesarch(master, "task", "inspect", "web", "-o", "yaml")).out, /^launchId: l1$/m);
  t.is((await mesarch(master, "task", "kill", "web-1", "--grace", "10s")).err, "ordered\n");
  t.like(lastCall(master), { $case: "killTask", value: { id: "web-1", graceMs: 10_000 } });
});

test("orders that cannot be undone want --yes", async (t) => {
  await using master = await leading();
  master.onOperator = ({ call }) =>
    call?.$case === "listAgents"
      ? { $case: "agents", value: Agents.fromPartial({ agents: [{ id: "S1", record: { info: { hostname: "host1" } } }] }) }
      : { $case: "done", value: { message: "" } };
  const asked = await mesarch(master, "agent", "gone", "host1");
  t.is(asked.code, 4);
  t.regex(asked.err, /S1 would be removed permanently[^]*--yes/);
  t.is((await mesarch(master, "agent", "gone", "host1", "--yes")).code, 0);
  t.like(lastCall(master), { $case: "markAgentGone", value: { agentId: "S1" } });
});

test("an empty argument is refused before the cluster is asked", async (t) => {
  await using master = await leading();
  for (const words of [["agent", "gone", "", "--yes"], ["framework", "teardown", "", "--yes"], ["task", "kill", " "], ["task", "list", "--agent", ""]]) {
    const { code, err } = await mesarch(master, ...words);
    t.is(code, 64, words.join(" "));
    t.regex(err, /is empty/);
  }
  t.is(master.operatorRequests.length, 0);
});

test("tasks of an agent are found by its host; for one that nobody knows there are none", async (t) => {
  await using master = await leading();
  master.onOperator = ({ call }) =>
    call?.$case === "listAgents"
      ? { $case: "agents", value: Agents.fromPartial({ agents: [{ id: "S1", record: { info: { hostname: "host1" } } }] }) }
      : { $case: "tasks", value: Tasks.fromPartial({}) };
  await mesarch(master, "task", "ls", "--agent", "host1");
  t.like(lastCall(master), { $case: "listTasks", value: { agentId: "S1" } });
  const unknown = await mesarch(master, "task", "list", "--agent", "host2");
  t.is(unknown.code, 0);
  t.regex(unknown.err, /there is no agent "host2"/);
  t.like(lastCall(master), { $case: "listTasks", value: { agentId: "host2" } });
});

test("orders answer programs with a document", async (t) => {
  await using master = await leading();
  master.onOperator = ({ call }) =>
    call?.$case === "listAgents"
      ? { $case: "agents", value: Agents.fromPartial({ agents: [{ id: "S1", record: { info: { hostname: "host1" } } }] }) }
      : call?.$case === "listFrameworks"
        ? { $case: "frameworks", value: Frameworks.fromPartial({ frameworks: [{ id: "F1", record: { info: { name: "f" } } }] }) }
        : { $case: "done", value: { message: "as told" } };
  const orders = [
    [["task", "kill", "t1"], { order: "kill", id: "t1" }],
    [["agent", "gone", "S1", "--yes"], { order: "gone", id: "S1" }],
    [["agent", "deactivate", "S1"], { order: "deactivate", id: "S1" }],
    [["agent", "activate", "S1"], { order: "activate", id: "S1" }],
    [["framework", "teardown", "F1", "--yes"], { order: "teardown", id: "F1" }],
  ] as const;
  for (const [words, wanted] of orders) {
    const { out, err } = await mesarch(master, ...words, "-o", "json");
    t.deepEqual(JSON.parse(out), { apiVersion: "mesarch/v1", kind: "Done", ...wanted, message: "as told" });
    t.is(err, "");
    t.like(await mesarch(master, ...words), { out: "", err: "as told\n" });
  }
});

test("events: without --follow what is there, once; with it, a master is waited for as long as --timeout says", async (t) => {
  await using master = await FakeMaster.start("m1");
  const nobody = await mesarch(master, "events", "--follow", "--timeout", "100ms");
  t.is(nobody.code, 2);
  t.regex(nobody.err, /no leader answered within 100 ms/);
  t.is((await mesarch(master, "events", "--timeout", "100ms")).code, 2);

  master.lead(5);
  master.onOperator = ({ call }) => {
    if (call?.$case === "getLeaderHistory") return { $case: "leaderHistory", value: LeaderHistory.fromPartial({ leaders: [{ epoch: { generation: 1, revision: 5 }, master: "m1", cause: "crash" }] }) };
    if (call?.$case === "listAgents") return { $case: "agents", value: Agents.fromPartial({ agents: [{ id: "S1", record: { info: { hostname: "host1" }, standing: { $case: "in", value: true } } }] }) };
    if (call?.$case === "listFrameworks") return { $case: "frameworks", value: Frameworks.fromPartial({ frameworks: [{ id: "F1", record: { info: { name: "web" } } }] }) };
    if (call?.$case === "listTasks") return { $case: "tasks", value: Tasks.fromPartial({ tasks: [{ record: { agentId: "S1", info: { taskId: { value: "t1" } } }, shownState: 1 }] }) };
    return { $case: "status", value: Status.fromPartial({}) };
  };
  const shown = await mesarch(master, "events");
  t.is(shown.code, 0);
  t.deepEqual(shown.out.split("\n").map((line) => line.trim().split(/ {2,}/).slice(1, 3).join(" ")), ["leader m1", "agent S1", "framework F1", "task t1", ""]);
  const lines = (await mesarch(master, "events", "-o", "json")).out.trim().split("\n").map((line) => JSON.parse(line) as { type: string });
  t.deepEqual(lines.map(({ type }) => type), ["leader", "agent", "framework", "task"]);
  t.is((await mesarch(master, "events", "-o", "yaml")).out.match(/^---$/gm)?.length, 4);
});

test("each failure has its exit code and says what to do", async (t) => {
  await using master = await FakeMaster.start("m1");
  const nobody = await mesarch(master, "status", "--timeout", "100ms");
  t.is(nobody.code, 2);
  t.regex(nobody.err, /^error: no leader answered within 100 ms: .*\nCheck that the addresses are correct/);
  master.lead(5);
  master.onOperator = () => ({ refuse: grpc.NOT_FOUND, details: "no such task" });
  t.is((await mesarch(master, "task", "kill", "x")).code, 3);
  master.onOperator = () => ({ refuse: grpc.PERMISSION_DENIED, details: "not yours" });
  t.is((await mesarch(master, "task", "kill", "x")).code, 4);
});

test("a drill that cannot be carried out ends with a code of its own", async (t) => {
  await using master = await leading();
  master.onOperator = () => ({ $case: "status", value: Status.fromPartial({ leader: "m1", masters: 3 }) });
  const { code, err } = await mesarch(master, "drill", "run", "--kind", "crash");
  t.is(code, 7);
  t.regex(err, /^error: no agent is available/);
});

test("status in an outage: what each master says, the last known state, and 2", async (t) => {
  await using master = await FakeMaster.start("m1");
  const value = Status.fromPartial({ clusterId: "c1", leader: "m1", masters: 3, warnings: ["no leader is heard for 12 s: this is the last known state"] });
  master.onOperator = ({ allowStale }) => (allowStale ? { $case: "status", value } : { refuse: grpc.UNAVAILABLE, details: "does not lead" });
  const { code, out, err } = await mesarch(master, "status", "--timeout", "1500ms");
  t.is(code, 2);
  t.regex(err, /^error: no leader answered within 1500 ms/m);
  t.regex(out, /^Leader\s+none$/m);
  t.regex(out, /^Warning\s+no leader is heard for 12 s/m);
});
