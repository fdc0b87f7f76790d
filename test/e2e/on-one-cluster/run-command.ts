/** `mesarch run` as a person uses it. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { mesarch, processEnv } from "../../support/clusters/mesarch-process.ts";
import { shared } from "./cluster.ts";

test.serial("run: output, standard error and exit code pass through", async (t) => {
  const command = shared().cli("run", "--name", "hello", "echo out; echo err >&2; exit 3");
  t.is((await command.exited).code, 3);
  t.is(command.text, "out\n");
  t.true(command.stderr.items.includes("err"));
});

test.serial("run: Ctrl-C ends the task and exits with 130", async (t) => {
  const cluster = shared();
  const command = cluster.cli("run", "--name", "long", "echo started; exec sleep 1000");
  await command.stdout.until("the first output", () => command.text === "started\n");
  t.is((await command.end("SIGINT")).code, 130);
  // The agent removes the task shortly after the command has received its terminal status.
  await eventually("no task of the command is left", async () => !(await hasTaskNamed(cluster, "long")));
});

test.serial("run: closing the output pipe ends the task without an error", async (t) => {
  const cluster = shared();
  const line = `"$0" ${mesarch.join(" ")} run --name piped 'exec yes more' | head -n 2`;
  const env = { ...processEnv, PATH: process.env["PATH"], MESARCH_MASTERS: cluster.addresses.join(",") };
  const { stdout, stderr } = await promisify(execFile)("sh", ["-c", line, process.execPath], { cwd: join(import.meta.dirname, "../../.."), env });
  t.is(stdout, "more\nmore\n");
  t.notRegex(stderr, /error|not ended within/);
  // The agent removes the task shortly after the command has received its terminal status.
  await eventually("no task of the command is left", async () => !(await hasTaskNamed(cluster, "piped")));
});

async function hasTaskNamed(cluster: ReturnType<typeof shared>, name: string): Promise<boolean> {
  const { tasks } = await cluster.operator.tasks();
  return tasks.some(({ record }) => record?.info?.name === name);
}
