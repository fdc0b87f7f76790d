/** Runs the framework of docs/mesos/frameworks.md in each language that this host has. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { buffer } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { JavaPrograms } from "../drivers/java-programs.ts";
import { Collector } from "../support/collector.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { processEnv } from "../support/clusters/mesarch-process.ts";
import { sharedCluster } from "./shared-cluster.ts";

const root = join(import.meta.dirname, "../..");
const TASKS = 5;

const typescript = {
  name: "TypeScript",
  missing: undefined,
  command: [process.execPath, "--import=./test/support/use-sources.ts", "examples/hello-framework.ts"],
};
const JARS = ["drivers/java/target/mesarch-mesos-driver.jar", ".tools/mesos-jars/mesos-1.11.0.jar", ".tools/mesos-jars/protobuf-java-3.5.0.jar"];
const java = {
  name: "Java",
  missing: JavaPrograms.missing,
  command: ["java", "-XX:TieredStopAtLevel=1", "-cp", JARS.join(":"), "examples/HelloFramework.java"],
};
if (!java.missing) execFileSync(join(root, "scripts/build/java-driver.sh"), { stdio: "pipe" });
const withoutSdk = [
  { name: "Python", missing: missingProgram("python3"), command: ["python3", "examples/hello-framework.py"] },
  { name: "Go", missing: missingProgram("go"), command: ["go", "run", "examples/hello-framework.go"] },
  { name: "Ruby", missing: missingProgram("ruby"), command: ["ruby", "examples/hello-framework.rb"] },
  { name: "curl", missing: missingProgram("bash", "curl", "jq"), command: ["bash", "examples/hello-framework.sh"] },
];

const httpPorts = await freePorts(3);
const cluster = sharedCluster({ agents: 1, etcd: { members: 1 }, httpPorts });

async function leaderPort(): Promise<number> {
  return httpPorts[cluster().masters.indexOf(await cluster().leader())];
}

/** Starts an example. Its tasks record their start, and run until `finish` releases them. */
async function startExample(t: ExecutionContext, [program, ...args]: readonly string[], ports: readonly number[]) {
  const earlier = new Set((await cluster().operator.frameworks()).map(({ id }) => id));
  const directory = mkdtempSync(join(cluster().directory, "example-"));
  const [starts, released] = [join(directory, "starts"), join(directory, "released")];
  const task = `echo started >> ${starts}; until [ -e ${released} ]; do sleep 0.2; done`;
  const masters = ports.map((port) => `http://127.0.0.1:${port}`).join(",");
  const env = { ...process.env, NODE_COMPILE_CACHE: processEnv.NODE_COMPILE_CACHE, no_proxy: "127.0.0.1", MESARCH_MASTERS: masters };
  // A process group, because `go run` and the shell have children.
  const child = spawn(program, [...args, task], { cwd: root, env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  const exited = once(child, "close");
  const output = new Collector<string>();
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", output.add);
  const text = (): string => output.items.join("");
  const tasksIn = (state: string): number => new Set(text().match(new RegExp(`^hello-\\d+ ${state}`, "gm"))).size;
  t.teardown(() => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, "SIGKILL");
    if (!t.passed) console.error(text());
  });
  let hasExited = false;
  child.on("close", () => {
    hasExited = true;
    output.add("");
  });
  await output.until("all tasks are running", () => hasExited || tasksIn("TASK_RUNNING") >= TASKS);
  t.is(tasksIn("TASK_RUNNING"), TASKS);

  return {
    tasksIn,
    /** An agent sends TASK_FINISHED only after TASK_RUNNING was acknowledged, so this checks acknowledgements, too. */
    async finish(): Promise<void> {
      writeFileSync(released, "");
      t.deepEqual(await exited, [0, null]);
      t.is(tasksIn("TASK_FINISHED"), TASKS);
      t.is(readFileSync(starts, "utf8"), "started\n".repeat(TASKS));
      const frameworks = (await cluster().operator.frameworks()).filter(({ id }) => !earlier.has(id));
      t.deepEqual(
        frameworks.map(({ record }) => record.standing.$case),
        ["removedAt"],
        "it kept one framework id, and tore the framework down",
      );
    },
  };
}

/** Starts a proxy to the leader that loses the first ACCEPT with tasks, and the reply to the second. Returns its port. */
async function startLossyProxy(t: ExecutionContext): Promise<number> {
  const port = await leaderPort();
  let accepts = 0;
  const forward = async (incoming, outgoing) => {
    const body = await buffer(incoming);
    const launchesTasks = JSON.parse(body.toString()).accept?.operations[0].launch.task_infos.length > 0;
    const accept = launchesTasks ? ++accepts : 0;
    if (accept === 1) return outgoing.destroy();
    const upstream = request({ host: "127.0.0.1", port, method: "POST", path: incoming.url, headers: incoming.headers, agent: false });
    upstream.on("error", () => outgoing.destroy());
    upstream.on("response", (response) => {
      if (accept === 2) {
        outgoing.destroy();
        upstream.destroy();
        return;
      }
      outgoing.writeHead(response.statusCode, response.headers);
      pipeline(response, outgoing, () => upstream.destroy());
    });
    upstream.end(body);
  };
  const proxy = createServer((incoming, outgoing) => void forward(incoming, outgoing).catch(() => outgoing.destroy()));
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => proxy.close().closeAllConnections());
  return proxy.address().port;
}

for (const Language of [typescript, java, ...withoutSdk]) {
  test.serial.skipIf(Language.missing)(`the ${Language.name} example follows a redirect and survives a leader crash`, async (t) => {
    const leader = await leaderPort();
    const standbys = httpPorts.filter((port) => port !== leader);
    const example = await startExample(t, Language.command, standbys);
    await cluster().kill(await cluster().leader());
    await example.finish();
  });
}

for (const Language of withoutSdk) {
  test.serial.skipIf(Language.missing)(`the ${Language.name} example relaunches after a lost ACCEPT, but not after a lost reply`, async (t) => {
    const example = await startExample(t, Language.command, [await startLossyProxy(t)]);
    await example.finish();
    t.is(example.tasksIn("TASK_UNKNOWN"), TASKS);
  });
}
