/** Runs the walk-through and the framework of docs/mesos/volumes.md as they are written. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { mesarch, MesarchProcess, processEnv } from "../../support/clusters/mesarch-process.ts";
import { ownCluster } from "../own-cluster.ts";

const root = join(import.meta.dirname, "../../..");
const page = readFileSync(join(root, "docs/mesos/volumes.md"), "utf8");
const blocks = (language: string): string[] =>
  [...page.matchAll(/^```(\w+)\n([^]*?)^```/gm)].flatMap(([, kind, text]) => (kind === language ? [text!] : []));

test("a database on a volume has its rows after the agent and the leader were killed and the task was launched again", async (t) => {
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 } });
  const lines = blocks("console").flatMap((block) => block.trim().split("\n"));
  const isAssignment = (line: string): boolean => /^[A-Z]+=/.test(line);
  const prelude = [`mesarch() { "${process.execPath}" ${mesarch[0]} "${root}/${mesarch.at(-1)}" "$@"; }`, ...lines.filter(isAssignment)];
  const env = {
    ...process.env,
    ...processEnv,
    PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`,
    MESARCH_MASTERS: cluster.addresses.join(","),
  };
  const run = async (line: string): Promise<string> => (await promisify(execFile)("sh", ["-c", [...prelude, line].join("\n")], { env })).stdout;
  const data = join(cluster.agents[0]!.workDirectory, "volumes/roles/db/notes");
  let task = "";
  let transcript = "";
  for (const line of lines.filter((each) => !isAssignment(each)).map((each) => () => each.replace("TASK", task))) {
    if (line().startsWith("kill")) {
      const victim = line().includes("AGENT_PID") ? cluster.agents[0]! : await cluster.leader();
      await run(line().replace(/\w+_PID/, String(victim.pid)));
      await victim.exited;
      victim.start();
    } else if (line().includes("task logs")) await eventually("the rows", async () => (await run(line())).includes("written"));
    else {
      if (line().includes("destroy")) t.true(existsSync(join(data, "notes.db")));
      transcript += await run(line());
      task = /^task (\S+)$/m.exec(transcript)?.[1] ?? "";
    }
  }
  t.regex(transcript, /^notes +db +agent-1 +64MiB +root +in use +-$/m);
  t.true(transcript.endsWith("still here\n"));
  t.false(existsSync(data));
  t.notRegex((await cluster.command("reserve", "list")).out, /db/);
});

test("the documented framework launches its later tasks on the volume of its first", async (t) => {
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 } });
  const program = join(cluster.directory, "framework.mts");
  const imports = `import { commandTask, connectScheduler } from ${JSON.stringify(join(root, "src/sdk/index.ts"))};`;
  writeFileSync(program, [imports, `const masters = ${JSON.stringify(cluster.addresses)};`, ...blocks("ts")].join("\n"));
  const framework = new MesarchProcess([], {}, [mesarch[0]!, program]).start();
  t.teardown(() => framework.end("SIGKILL"));
  const starts = join(cluster.agents[0]!.workDirectory, "volumes/roles/db/db-1/starts");
  await eventually("two tasks", () => readFileSync(starts, "utf8").trim().split("\n").length >= 2);
  const { items } = JSON.parse((await cluster.command("reserve", "list", "-o", "json")).out) as { items: object[] };
  t.is(items.length, 1);
  t.like(items[0], { role: "db", resources: "cpus:0.5;disk:1024;mem:64", labels: { "mesarch.volume": "db-1" } });
});
