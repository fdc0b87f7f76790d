/** Tests that the secrets of tasks are encrypted in the store and still reach the agent (13.16). */
import test from "ava";
import { refusalOf } from "../../../src/core/agent/admission.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { KeyFileSeal } from "../../../src/security/key-file-seal.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { HistoryRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { type DecodedRow, decodeRow, encodeChange } from "../../../src/master/registry-codec.ts";
import { type AgentClient, confirmedAgent, Masters, SchedulerClient } from "../masters.ts";

const KEY_FILE = "a file of many random digits";
const PASSWORD = "hunter2";
const secret = { type: 2, value: { data: Buffer.from(PASSWORD) } };

/** Resolves once the leader's agent has been sent the task. */
async function launch(masters: Masters, instance?): Promise<AgentClient> {
  const framework = new SchedulerClient(masters.leader(), "f1", undefined, instance);
  const agent = await confirmedAgent(masters);
  await masters.run(1_500);
  const offer = framework.items.flatMap(({ item }) => (item?.$case === "event" ? (item.value.offers?.offers ?? []) : []))[0]!;
  const resources = Resources.parse("cpus:1;mem:32");
  const task = {
    name: "web",
    taskId: { value: "web" },
    agentId: offer.agentId,
    resources: resources.ok ? resources.value.toMesos() : [],
    command: {
      value: "true",
      environment: {
        variables: [
          { name: "PLAIN", value: "shown" },
          { name: "PASSWORD", type: 2, secret },
        ],
      },
    },
    container: {
      type: 2,
      mesos: { image: { type: 2, docker: { name: "private", credential: { principal: "puller", secret: PASSWORD } } } },
      volumes: [{ mode: 2, containerPath: "token", source: { type: 3, secret } }],
    },
  };
  const accepted = framework.call({
    type: Call_Type.ACCEPT,
    accept: { offerIds: [offer.id], operations: [{ type: 1, launch: { taskInfos: [task] } }] },
  } as never);
  await masters.run(100);
  if (framework.reply(accepted) !== 202) throw new Error(`answered with ${framework.reply(accepted)}`);
  return agent;
}

/** Returns the secrets in the task that was sent to an agent. */
function received(agent: AgentClient): (string | undefined)[] {
  const [instruction] = agent.messages.flatMap(({ body }) => (body?.$case === "launch" ? [body.value] : []));
  const { command, container } = instruction!.task!;
  const secrets = [command!.environment!.variables[1]!.secret, container!.volumes[0]!.source!.secret];
  const { credential } = container!.mesos!.image!.docker!;
  return [...secrets.map(({ value }: any) => Buffer.from(value.data).toString()), credential?.secret];
}

const stored = (masters: Masters): Buffer => Buffer.concat(masters.server.rows().map(({ value }) => value));

test("13.16 the store contains no task secret in plain text, and the next leader delivers all of them", async (t) => {
  await using masters = new Masters();
  masters.seal = await KeyFileSeal.of(KEY_FILE);
  await masters.start(["m1", "m2"]);
  const agent = await launch(masters);
  t.deepEqual(received(agent), [PASSWORD, PASSWORD, PASSWORD]);
  t.true(stored(masters).includes("shown"));
  t.false(stored(masters).includes(PASSWORD));
  masters.kill("m1");
  await masters.run(2_000);
  t.deepEqual(masters.node("m2").master.leading, true);
  // The agent has not stored the launch, so the new leader sends it again.
  t.deepEqual(received(await confirmedAgent(masters, "a", undefined, "m2")), [PASSWORD, PASSWORD, PASSWORD]);
  t.false(stored(masters).includes(PASSWORD));
});

test("13.16 secrets are not sealed while a master in the election queue lacks the key", async (t) => {
  for (const other of [undefined, await KeyFileSeal.of("another file of many random digits")]) {
    await using masters = new Masters();
    masters.seal = await KeyFileSeal.of(KEY_FILE);
    await masters.start(["m1"]);
    masters.seal = other;
    await masters.start(["m2"]);
    await launch(masters);
    t.true(stored(masters).includes(PASSWORD));
  }
});

test("13.16 a master with a different key preserves a sealed row, and an agent rejects a task whose secrets are missing", async (t) => {
  const [right, wrong] = [await KeyFileSeal.of(KEY_FILE), await KeyFileSeal.of("another file of many random digits")];
  const config = { type: 2, value: { data: Buffer.from("{}") } };
  const info = TaskInfo.fromPartial({
    name: "web",
    taskId: { value: "web" },
    command: { value: "true", environment: { variables: [{ name: "PASSWORD", type: 2, secret }] } },
    container: { type: 2, mesos: { image: { type: 2, docker: { name: "web", config } } } },
  });
  const task = TaskRecord.fromPartial({ launchId: "0".repeat(32), frameworkId: "f", agentId: "a", info });
  for (const change of [
    { table: "tasks", id: task.launchId, record: task },
    { table: "history", id: "f/1", record: HistoryRecord.fromPartial({ task }) },
  ] as Change[]) {
    const row = encodeChange(change, right);
    t.false(Buffer.from(row.value!).includes(PASSWORD));
    const stillSealed = changeOf(decodeRow(row, wrong));
    t.like(stillSealed.table === "tasks" ? stillSealed.record : stillSealed.record.task, {
      info: { command: { environment: { variables: [{ name: "PASSWORD", secret: { value: undefined } }] } } },
    });
    t.deepEqual(
      changeOf(decodeRow(encodeChange(stillSealed, wrong), right)),
      changeOf(decodeRow(encodeChange({ ...change, record: { ...change.record } } as Change))),
    );
  }
  const { record } = changeOf(decodeRow(encodeChange({ table: "tasks", id: task.launchId, record: { ...task } }, right)));
  t.regex(
    refusalOf({ settings: { info: {} } } as never, { task: record.info } as never)!.message,
    /stored with an authority key that its masters do not have/,
  );
});

const INSTANCE = { id: "a", address: "a:80", takeoverAfterMs: 60_000 };

test("13.16 the next leader delivers a confidential task whole, and keeps it encrypted although a candidate lacks the key", async (t) => {
  await using masters = new Masters();
  masters.seal = await KeyFileSeal.of(KEY_FILE);
  await masters.start(["m1", "m2"]);
  await launch(masters, INSTANCE);
  masters.seal = undefined;
  await masters.start(["m3"]);
  masters.kill("m1");
  await masters.run(2_000);
  t.deepEqual(received(await confirmedAgent(masters, "a", undefined, "m2")), [PASSWORD, PASSWORD, PASSWORD]);
  const framework = new SchedulerClient(masters.node("m2"), "f1", undefined, INSTANCE);
  await masters.run(100);
  const killed = framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "web" } } });
  await masters.run(100);
  t.deepEqual([framework.reply(killed), stored(masters).includes("shown")], [202, false]);
});

function changeOf(row: DecodedRow): any {
  if (row.kind !== "change") throw new Error(`a ${row.kind} row`);
  return row.change;
}
