/** Runs the code that users copy: the examples and the framework in docs/start/concepts.md. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { Collector } from "../../support/collector.ts";
import { processEnv } from "../../support/clusters/mesarch-process.ts";
import { shared } from "./cluster.ts";
import { throughDeaths } from "./deaths.ts";

const root = join(import.meta.dirname, "../../..");

interface Example extends Disposable {
  readonly output: Collector<string>;
  readonly exited: Promise<number | null>;
}

/** Runs a file, with imports of "mesarch" resolved to the sources. */
function example(file: string, ...fileArgs: readonly string[]): Example {
  const env = { ...processEnv, PATH: process.env["PATH"], MESARCH_MASTERS: shared().addresses.join(",") };
  const args = ["--disable-warning=ExperimentalWarning", `--import=${join(root, "test/support/use-sources.ts")}`, file, ...fileArgs];
  const child = spawn(process.execPath, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"] });
  const output = new Collector<string>();
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", output.add);
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  return { output, exited, [Symbol.dispose]: () => void child.kill("SIGKILL") };
}

test.serial(
  "examples/hello-framework.ts runs its tasks to the end, though the leader dies meanwhile (I9, I10)",
  throughDeaths(async function* (cluster) {
    // The tasks outlast the leader, however long the other scenarios take.
    const released = join(cluster.directory, "hello-released");
    using hello = example("examples/hello-framework.ts", `until [ -e ${released} ]; do sleep 0.5; done`);
    const text = (): string => hello.output.items.join("");
    await hello.output.until("a task that runs", () => /TASK_RUNNING/.test(text()));
    yield "the leader is dead";
    writeFileSync(released, "");
    assert.equal(await hello.exited, 0, text());
    // A task that was lost with the old leader's offer is relaunched under a new id.
    assert.equal(new Set(text().match(/^hello-\d+ TASK_FINISHED/gm)).size, 5, text());
    assert.match(text(), /^m\d leads now$/m);
  }),
);

test.serial("the framework in docs/start/concepts.md runs as written", async (t) => {
  const [, code] = /```ts\n([^]*?)```/.exec(readFileSync(join(root, "docs/start/concepts.md"), "utf8"))!;
  const directory = await mkdtemp(join(tmpdir(), "mesarch-readme-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const file = join(directory, "hello.mts");
  const masters = /masters: "[^"]*"/;
  t.regex(code!, masters);
  await writeFile(file, code!.replace(masters, `masters: "${shared().addresses.join(",")}"`));
  using hello = example(file);
  t.is(await hello.exited, 0, hello.output.items.join(""));
  t.regex(hello.output.items.join(""), /^hello-\w+ TASK_FINISHED$/m);
});

test.serial("examples/executor-framework.ts finishes a task on the example executor, and a task group", async (t) => {
  using framework = example("examples/executor-framework.ts");
  const exit = await framework.exited;
  const text = framework.output.items.join("");
  t.is(exit, 0, text);
  for (const id of ["greet", "left", "right"]) t.regex(text, new RegExp(`^${id} TASK_FINISHED`, "m"));
});
