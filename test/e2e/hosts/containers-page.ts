/** Runs the commands of docs/apps/containers.md verbatim, as a non-root user in a separate network namespace. Exits with an error if one fails. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildImage, makeLayer, shellLayer, TestRegistry } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { mesarch, processEnv } from "../../support/clusters/mesarch-process.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

const root = join(import.meta.dirname, "../../..");
const page = readFileSync(join(root, "docs/apps/containers.md"), "utf8");
const commands = [...page.matchAll(/^```console\n([^]*?)^```/gm)].flatMap(([, block]) => block!.trim().split("\n"));
const PROGRAMS = "mkdir bin; for name in echo httpd ls; do ln -s busybox bin/$name; done";
const bin = mkdtempSync(join(tmpdir(), "mesarch-page-"));
const home = join(bin, "home");
chmodSync(bin, 0o755);
execFileSync("install", ["-d", "-o", "daemon", home]);
/** This user does not exist in the image. The capability lets it read a checkout in a private directory. */
const AS_USER = "setpriv --reuid=daemon --regid=daemon --init-groups --inh-caps=+dac_read_search --ambient-caps=+dac_read_search";
process.on("exit", () => rmSync(bin, { recursive: true }));

await using registry = await TestRegistry.start();
await registry.push("busybox", buildImage([await shellLayer(), await makeLayer(PROGRAMS)], { Env: ["PATH=/bin"] }));
const [http] = await freePorts(1);
await using cluster = await ProcessCluster.start({
  masters: 1,
  agents: 1,
  etcd: { members: 1 },
  // The page names a port of the default range. No other test shares this network namespace.
  resources: "cpus:4;mem:4096;disk:4096;ports:[31000-32000]",
  agentFlags: [
    `--http-port=${http}`,
    `--docker-registry=http://${registry.address}`,
    "--containerd=own",
    `--network-cni-plugins-dir=${process.argv[2]}`,
  ],
});
let task = "";
try {
  await runDocumentedCommands();
} catch (error) {
  console.error(await cluster.story());
  throw error;
}
assert.notEqual(task, "");

async function runDocumentedCommands(): Promise<void> {
  for (const command of commands.filter((each) => !each.startsWith("apt-get"))) {
    const line = command.replace("TASK", task).replaceAll("/srv/www", join(bin, "www"));
    // The service may not listen yet.
    const output = await (line.startsWith("curl") ? eventually(line, () => run(line)) : run(line));
    console.log(`$ ${line}\n${output}`);
    task = /^task (\S+)$/m.exec(output)?.[1] ?? task;
    if (command.includes("echo hello")) assert.equal(output, "hello\n");
    if (command.startsWith("curl")) assert.equal(output, "It works.\n");
    if (command.includes("exec")) assert.equal(output.trim(), "index.html");
  }
}

async function run(line: string): Promise<string> {
  const env = { ...process.env, ...processEnv, HOME: home, MESARCH_MASTERS: cluster.addresses.join(",") };
  const definition = `mesarch() { ${AS_USER} ${process.execPath} ${root}/${mesarch.at(-1)} "$@"; }`;
  return (await promisify(execFile)("sh", ["-c", `${definition}\n${line}`], { env })).stdout;
}
