/** Secrets of tasks, on their way through the store (13.16). */
import test from "ava";
import { refusalOf } from "../../../src/core/agent/admission.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { KeyFileSeal } from "../../../src/identity/key-file-seal.ts";
import { Resources } from "../../../src/model/resources/resources.ts";
import { HistoryRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { type DecodedRow, decodeRow, encodeChange } from "../../../src/wire/registry-codec.ts";
import { type AgentClient, confirmedAgent, Masters, SchedulerClient } from "../masters.ts";

const KEY_FILE = "a file of many random digits";
const PASSWORD = "hunter2";
const secret = { type: 2, value: { data: Buffer.from(PASSWORD) } };

/** Resolves once the leader's agent has been sent the task. */
async function launch(masters: Masters): Promise<AgentClient> {
  const framework = new SchedulerClient(masters.leader(), "f1");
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

/** What an agent was sent as the secrets of its task. */
function received(agent: AgentClient): (string | undefined)[] {
  const [order] = agent.messages.flatMap(({ body }) => (body?.$case === "launch" ? [body.value] : []));
  const { command, container } = order!.task!;
  const secrets = [command!.environment!.variables[1]!.secret, container!.volumes[0]!.source!.secret];
  const { credential } = container!.mesos!.image!.docker!;
  return [...secrets.map(({ value }: any) => Buffer.from(value.data).toString()), credential?.secret];
}

const stored = (masters: Masters): Buffer => Buffer.concat(masters.server.rows().map(({ value }) => value));

test("13.16 whoever reads the store finds no secret of a task, and the next leader delivers them all", async (t) => {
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
  // It has not stored the order, so it is sent anew.
  t.deepEqual(received(await confirmedAgent(masters, "a", undefined, "m2")), [PASSWORD, PASSWORD, PASSWORD]);
  t.false(stored(masters).includes(PASSWORD));
});

test("13.16 nothing is sealed that a master in the queue could not open", async (t) => {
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

test("13.16 a master with another key leaves a row as it is, and an agent takes no task without its secrets", async (t) => {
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
    const kept = changeOf(decodeRow(row, wrong));
    t.like(kept.table === "tasks" ? kept.record : kept.record.task, {
      info: { command: { environment: { variables: [{ name: "PASSWORD", secret: { value: undefined } }] } } },
    });
    t.deepEqual(
      changeOf(decodeRow(encodeChange(kept, wrong), right)),
      changeOf(decodeRow(encodeChange({ ...change, record: { ...change.record } } as Change))),
    );
  }
  const { record } = changeOf(decodeRow(encodeChange({ table: "tasks", id: task.launchId, record: { ...task } }, right)));
  t.regex(
    refusalOf({ settings: { info: {} } } as never, { task: record.info } as never)!.message,
    /stored with an authority key that its masters do not have/,
  );
});

function changeOf(row: DecodedRow): any {
  if (row.kind !== "change") throw new Error(`a ${row.kind} row`);
  return row.change;
}
