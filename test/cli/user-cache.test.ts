import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { runCli } from "../../src/cli/program.ts";
import { Masters } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { masterPair } from "../support/fakes/fake-master.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";
import { mesarch } from "../support/clusters/mesarch-process.ts";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";

test("2.21 commands remember masters in the user's cache; without a home nothing is made", async (t) => {
  const { told, other } = await masterPair();
  await using _first = told;
  await using _second = other;
  for (const master of [told, other]) master.onOperator = () => ({ $case: "masters", value: Masters.fromPartial({}) });
  const home = mkdtempSync(join(tmpdir(), "home-"));
  t.teardown(() => rmSync(home, { recursive: true }));
  const list = async (env: Record<string, string>, timeout = `${WAIT_TIMEOUT_MS}ms`): Promise<{ code: number; err: string }> => {
    const io = memoryIo({ MESARCH_MASTERS: told.address, ...env });
    return { code: await runCli(["master", "list", "--timeout", timeout], io), err: io.err().replace(/^waiting for a leader: .*\n/gm, "") };
  };
  const missing = join(home, "missing");
  const without: Record<string, string>[] = [{}, { HOME: "" }, { HOME: missing }, { XDG_CACHE_HOME: "relative" }];
  for (const env of without) t.deepEqual(await list(env), { code: 0, err: "" });
  t.deepEqual([existsSync(missing), existsSync("relative"), readdirSync(home)], [false, false, []]);
  t.deepEqual(await list({ HOME: home }), { code: 0, err: "" });
  told.kill();
  t.deepEqual(await list({ HOME: home }), { code: 0, err: "" });
  t.is((await list({ HOME: missing }, "2s")).code, 2);
});

test("what Node compiles is kept in the user's cache; where it cannot be, commands work as well", (t) => {
  const home = mkdtempSync(join(tmpdir(), "home-"));
  t.teardown(() => rmSync(home, { recursive: true }));
  const compiled = join(home, ".cache/mesarch/compiled");
  const version = (HOME: string): { status: number | null; stderr: string } => {
    const { status, stderr } = spawnSync(process.execPath, [...mesarch, "--version"], {
      env: { HOME },
      encoding: "utf8",
    });
    return { status, stderr };
  };
  for (const without of [join(home, "missing"), "/dev/null"]) t.deepEqual(version(without), { status: 0, stderr: "" });
  t.deepEqual(readdirSync(home), []);
  t.deepEqual(version(home), { status: 0, stderr: "" });
  t.true(readdirSync(compiled, { recursive: true }).length > 1);
});
