/** Runs the programs of docs/mesos/sdk.md as a user would: beside the packed package, which they import by name. */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { findEtcd } from "../../src/cli/dev/etcd-binary.ts";
import { sharedCluster } from "./shared-cluster.ts";

const root = join(import.meta.dirname, "../..");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const run = promisify(execFile);
const cluster = sharedCluster({ masters: 1, agents: 1, etcd: { members: 1 }, resources: "cpus:4;mem:4096;disk:4096;ports:[31000-31999]" });
const project = mkdtempSync(join(tmpdir(), "mesarch-sdk-manual-"));

test.before(async () => {
  const [source, modules] = [join(project, "source"), join(project, "node_modules")];
  for (const path of ["dist/src", "proto"]) cpSync(join(root, path), join(source, path), { recursive: true });
  // Without the scripts, which would build it again.
  writeFileSync(join(source, "package.json"), JSON.stringify({ ...manifest, scripts: undefined }));
  const pack = ["pack", "--silent", "--offline", "--no-update-notifier", `--cache=${join(project, "cache")}`];
  const archive = (await run("npm", pack, { cwd: source })).stdout.trim();
  mkdirSync(join(modules, "mesarch"), { recursive: true });
  await run("tar", ["-xzf", join(source, archive), "--strip-components=1", "-C", join(modules, "mesarch")]);
  const scopes = new Set(Object.keys(manifest.dependencies).map((name) => name.split("/")[0]));
  for (const name of readdirSync(join(root, "node_modules"))) {
    if (scopes.has(name) || name === "@types") symlinkSync(join(root, "node_modules", name), join(modules, name));
  }
});

test.after.always(() => rmSync(project, { recursive: true, force: true }));

/** Type-checks and runs the first program below a heading, and returns its output. */
async function runProgram(heading: string): Promise<string> {
  const [, section] = readFileSync(join(root, "docs/mesos/sdk.md"), "utf8").split(`# ${heading}\n`);
  const code = section.split("```ts\n")[1].split("```")[0];
  const file = join(project, `${heading.replaceAll(" ", "-")}.mts`);
  writeFileSync(file, code.replace("127.0.0.1:6050", cluster().addresses.join(",")));
  const compiler = join(root, "node_modules/.bin/tsc");
  const flags = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "esnext", "--types", "node"];
  await run(process.execPath, [compiler, ...flags, file], { cwd: project });
  const env = { PATH: process.env["PATH"], NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"], MESARCH_ETCD: (await findEtcd()).path };
  return (await run(process.execPath, [file], { cwd: project, env })).stdout;
}

test.serial("the tracker's first example finishes its three tasks", async (t) => {
  t.deepEqual((await runProgram("The task tracker")).trim().split("\n").toSorted(), ["a finished", "b finished", "c finished"]);
});

test.serial("the placement example gets a port", async (t) => {
  t.regex(await runProgram("Ports and placement"), /^web has port 31\d{3}\n$/);
});

test.serial("the spread example places its three tasks", async (t) => {
  t.regex(await runProgram("Spreading tasks"), /^([abc] is on \S+\n){3}$/);
});

test.serial("the test that uses mesarch/testing passes", async (t) => {
  t.regex(await runProgram("Testing a framework"), /pass 1\n.*fail 0\n/);
});
