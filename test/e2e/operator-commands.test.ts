/** The commands of docs/start/command-line.md and docs/apps/tasks.md, and the probes, on one secured cluster of real processes. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { credentials } from "@grpc/grpc-js";
import test from "ava";
import { parseBashLine } from "../../src/cli/completion/bash-words.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { runCli } from "../../src/cli/program.ts";
import { HealthCheckResponse_ServingStatus as Serving, HealthClient } from "../../src/wire/gen/grpc/health/v1/health.ts";
import { startCron } from "../support/clusters/cron-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingProgram, Runc } from "../support/hosts/host-programs.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";
import { processEnv } from "../support/clusters/mesarch-process.ts";
import { tenantCluster } from "../support/clusters/tenant-cluster.ts";
import { Root } from "../support/prerequisites.ts";

const Host = { missingPython: missingProgram("python3"), missingTerminals: missingProgram("script") };
let secured: Awaited<ReturnType<typeof tenantCluster>>;
let httpPorts: number[];
let ca: string;

test.before(async () => {
  httpPorts = await freePorts(3);
  // Tasks listen on these, so no other test's agent may offer them.
  const ports = (await freePorts(6)).map((port) => `${port}-${port}`);
  secured = await tenantCluster({ masters: 3, clusterOptions: { httpPorts, resources: `cpus:4;mem:4096;disk:4096;ports:[${ports.join(",")}]` } });
  ca = await secured.admin("authority", "certificate");
});
test.afterEach.always((t) => void (t.passed || console.error([...secured.cluster.masters, secured.agent].map(({ text }) => text).join("\n"))));
test.serial.after.always(() => secured?.[Symbol.asyncDispose]());

async function run(args: readonly string[], env: Record<string, string>, input = "") {
  const io = memoryIo({ ...processEnv, ...env });
  const stdin = { ...io.stdin, read: () => [Buffer.from(input)] };
  return { code: await runCli(args, { ...io, stdin }), out: io.out(), err: io.err() };
}

const as = (name: string, ...args: string[]) =>
  run(args, { MESARCH_MASTERS: secured.cluster.addresses.join(","), MESARCH_IDENTITY: secured.file(name), API_KEY: "hunter2" });

async function admin(...args: string[]): Promise<string> {
  const { code, out, err } = await as("ann", ...args);
  if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${err}`);
  return out;
}

const items = async (...args: string[]) => JSON.parse(await admin(...args, "-o", "json")).items;
const printed = (task: string, pattern: RegExp) =>
  eventually(`${task} prints ${pattern}`, async () => pattern.test(await admin("task", "logs", task)));

/** Without a client certificate, as a load balancer asks. */
async function probe(port: number, path: string): Promise<[status: number, body: string]> {
  const [response] = await once(get({ host: "127.0.0.1", port, path, ca, agent: false }), "response");
  return [response.statusCode, (await response.toArray()).join("")];
}

const probeBecomes = (port: number, path: string, status: number, body = /^/) =>
  eventually(`${path} on ${port} is ${status} ${body}`, async () => {
    const [code, text] = await probe(port, path);
    return code === status && body.test(text);
  });

/** Collects the statuses that a Watch receives. */
function watch(t, address: string, service: string): number[] {
  const client = new HealthClient(address, credentials.createSsl(Buffer.from(ca), null, null, { checkServerIdentity: () => undefined }), {
    "grpc.ssl_target_name_override": "localhost",
  });
  const statuses: number[] = [];
  const stream = client
    .watch({ service })
    .on("data", ({ status }) => statuses.push(status))
    .on("error", (error) => t.log(error.message));
  t.teardown(() => (stream.cancel(), client.close()));
  return statuses;
}

test.serial.skipIf(Host.missingPython)("the examples of the command line and of tasks work as written", async (t) => {
  const page = ["start/command-line.md", "apps/tasks.md"].map((name) => readFileSync(join(import.meta.dirname, "../../docs", name), "utf8")).join("");
  const lines = [...page.matchAll(/^```sh\n([^]*?)^```/gm)].flatMap(([, block]) => block!.split("\n")).filter((line) => line.startsWith("mesarch "));
  const HOME = secured.file("home");
  mkdirSync(HOME);
  const [agent] = await items("agent", "list");
  const token = await secured.admin("token", "create", "admin", "reader");
  const replacements = {
    "10.0.0.1,10.0.0.2,10.0.0.3": secured.cluster.addresses.join(","),
    host1: agent.hostname,
    "web-sandbox": join(HOME, "copy"),
  };
  let output = "";
  for (const line of lines) {
    const words = parseBashLine(line.replace(/ < token$/, "").replace("http.server", "http.server --bind 127.0.0.1")).words.map(
      (word) => replacements[word] ?? word,
    );
    // The agent writes a task's output to its log asynchronously.
    if (line.includes("files copy")) {
      await eventually("the logged request", async () => /GET \/ HTTP/.test(await admin("task", "files", "print", "web", "stderr")));
    }
    const { code, out, err } = await run(words.slice(1), { HOME, API_KEY: "hunter2" }, token);
    t.is(code, 0, `${line}\n${err}`);
    output += `$ ${line}\n${out}${err}`;
  }
  t.deepEqual(readdirSync(join(HOME, ".config/mesarch"), { recursive: true }).toSorted(), ["contexts.yaml", "identities", "identities/prod.pem"]);
  t.regex(output, new RegExp(`^web-\\w+ +web +TASK_RUNNING +${agent.hostname} +web +\\w+ +- +\\d+$`, "m"));
  t.regex(output, new RegExp(`^${agent.hostname} +1 +\\d+\\.\\d\\d +\\d+% +0\\.1 +[\\d.]+[KM]iB`, "m"));
  t.regex(output, /^web +1 +\d+\.\d\d +\d+% +0\.1 +[\d.]+[KM]iB/m);
  t.regex(output, /^cpus +\d+ +0\.1 /m);
  t.regex(readFileSync(join(HOME, "copy/stderr"), "utf8"), /GET \/ HTTP/);
  t.notRegex(output, /hunter2/);
});

// An agent without control groups refuses CPU limits.
test.serial.skipIf(Root.missing)("run gives each instance its own ports and its secrets, which no log or listing shows", async (t) => {
  writeFileSync(secured.file("password"), "\ufeffswordfish\r\n");
  const secrets = ["--secret=API_KEY", `--secret=PASSWORD=@${secured.file("password")}`];
  const command = 'echo "$PORT $ADMIN $API_KEY,$PASSWORD." > given; exec sleep 600';
  await admin(
    "run",
    "-d",
    "--name=pair",
    "--instances=2",
    "--port=auto",
    "--port=ADMIN",
    "--cpu-limit=500m",
    '--health-cmd=grep "${PORT}" given',
    ...secrets,
    command,
  );
  const tasks = await items("task", "list", "--framework=pair");
  await admin("wait", "task", "--for=healthy", ...tasks.map(({ id }) => id));
  const numbers = new Set();
  for (const { id, ports } of tasks) {
    const [first, second, values] = (await admin("task", "files", "print", id, "given")).trim().split(" ");
    t.is(values, "hunter2,swordfish.");
    for (const port of [first, second].map(Number)) t.true(numbers.add(port) && ports.some(({ begin, end }) => begin <= port && port <= end));
  }
  t.is(numbers.size, 4);
  await secured.login("viewer", "vic");
  const seen = (await as("vic", "task", "inspect", tasks[0].id, "--show-secrets", "-o", "json")).out;
  t.like(JSON.parse(seen), { frameworkName: "pair", record: { info: { limits: { cpus: { value: 0.5 } } } } });
  const daemons = [...secured.cluster.masters, secured.agent].map(({ text }) => text);
  for (const text of [seen, readFileSync(secured.file("audit"), "utf8"), ...daemons]) t.notRegex(text, /hunter2|swordfish|aHVudGVyMg/);
  await admin("framework", "teardown", "pair", "--yes");
  await admin("wait", "task", "--for=ended", ...tasks.map(({ id }) => id));
});

test.serial("a task that fails its health check is killed, and run reports why", async (t) => {
  const { code, err } = await as("ann", "run", "--health-cmd=false", "--health-grace=0s", "--health-failures=1", "sleep 600");
  t.not(code, 0);
  t.regex(err, /health/);
});

test.serial("a detached task becomes healthy after a check has failed in its grace period", async (t) => {
  const check = "--health-cmd=test -e ready || { test -e detached && touch ready && exit 2; }";
  await admin("run", "-d", "--name=late", check, "--health-interval=200ms", "--health-grace=1h", "sleep 600");
  await admin("task", "exec", "late", "--", "touch", "detached");
  await t.notThrowsAsync(admin("wait", "task", "late", "--for=healthy"));
  await admin("framework", "teardown", "late", "--yes");
});

const kinds = [
  ["a plain task", undefined, []],
  ["a task with a terminal", Host.missingTerminals, ["--tty"]],
  ["a container", Runc.missing, ["--volume=own:/srv"]],
  ["a container with a terminal", Runc.missing ?? Host.missingTerminals, ["--volume=own:/srv", "--tty"]],
] as const;
for (const [index, [kind, missing, flags]] of kinds.entries()) {
  const TaskKind = { missing };
  test.serial.skipIf(TaskKind.missing)(`a signal reaches only the command of ${kind}, or with --group its children too`, async (t) => {
    const name = `signalled${index}`;
    const loop = (who: string) => `trap "echo ${who} USR1" USR1; trap "echo ${who} USR2" USR2; echo ${who} up; while :; do sleep 0.1 & wait $!; done`;
    await admin("run", "-d", `--name=${name}`, ...flags, `sh -c '${loop("child")}' & trap "exit 7" TERM; ${loop("main")}`);
    await printed(name, /main up/);
    await printed(name, /child up/);
    await admin("task", "signal", name, "USR1");
    await printed(name, /main USR1/);
    await admin("task", "signal", name, "sigusr2", "--group");
    await printed(name, /child USR2/);
    await admin("task", "signal", name, "15");
    t.like(await as("ann", "wait", "task", name, "--for=finished"), { code: 1 });
    t.notRegex(await admin("task", "logs", name), /child USR1/);
    t.like(await items("task", "list", "--all", `--framework=${name}`), [{ state: "TASK_FAILED", exitCode: 7 }]);
    t.regex((await as("ann", "task", "signal", name, "HUP")).err, /has ended/);
  });
}

test.serial.skipIf(Root.missing)("the agent lets the owner signal a task and read its files, but not a viewer", async (t) => {
  await Promise.all([secured.login("framework", "bob", "--user=daemon"), secured.login("viewer", "val")]);
  t.like(await as("bob", "run", "-d", "--name=bobs", "--user=daemon", "exec sleep 600"), { code: 0 });
  await admin("wait", "task", "bobs");
  for (const args of [
    ["signal", "bobs", "KILL"],
    ["files", "list", "bobs"],
    ["files", "print", "bobs", "stdout"],
  ]) {
    const { code, err } = await as("val", "task", ...args);
    t.is(code, 4);
    t.regex(err, /at agent .*'val' may not/);
  }
  t.regex((await as("bob", "task", "files", "list", "bobs")).out, /stdout/);
  t.like(await as("bob", "task", "signal", "bobs", "TERM"), { code: 0 });
  t.regex((await as("bob", "wait", "task", "bobs", "--for=ended")).err, /exit code 143/);
});

test.serial("the files of an ended task are copied without their links, and no path leaves its sandbox", async (t) => {
  writeFileSync(secured.file("outside"), "outside");
  const script = `mkdir -p d/e; seq 300000 > d/e/big; : > 'd/odd \n name'; echo x > d/tool; chmod 4755 d/tool; ln -s ${secured.file("outside")} d/out;
    ln -s . d/loop; mkfifo d/pipe; mkdir latin; : > latin/$(printf '\\351'); : > latin/ok; mkdir many; cd many; seq 300 | xargs touch`;
  await admin("run", "-d", "--name=filer", script);
  await admin("wait", "task", "filer", "--for=finished");
  t.is((await items("task", "files", "list", "filer", "many")).length, 300);
  t.like(await items("task", "files", "list", "filer", "d"), [
    { name: "e", type: "directory" },
    { name: "loop", type: "link", linkTarget: "." },
  ]);
  const target = secured.file("copied");
  const { code, out } = await as("ann", "task", "files", "copy", "filer", "d", target, "-o", "json");
  t.like({ code, ...JSON.parse(out) }, { code: 0, files: 3, skipped: 3, failed: 0 });
  t.deepEqual(readdirSync(target, { recursive: true }).toSorted(), ["e", "e/big", "odd \n name", "tool"]);
  t.true(readFileSync(join(target, "e/big")).equals(execFileSync("seq", ["300000"], { maxBuffer: 2 ** 22 })));
  t.is(statSync(join(target, "tool")).mode & 0o7100, 0o100);
  for (const path of ["d/out", "d/pipe", "..", "d/../../.."])
    t.like(await as("ann", "task", "files", "print", "filer", path), { code: 4, out: "" }, path);
  t.like(await as("ann", "task", "files", "copy", "filer", "missing", secured.file("none")), { code: 3 });
  t.false(existsSync(secured.file("none")));
  const partly = await as("ann", "task", "files", "copy", "filer", "latin", secured.file("latin"));
  t.deepEqual([partly.code, readdirSync(secured.file("latin"))], [1, ["ok"]]);
});

test.serial("a persistent volume is copied as a directory of the sandbox", async (t) => {
  await admin("volume", "create", "data", `--agent=${secured.agent.name}`, "--role=db", "--size=16");
  await admin("run", "-d", "--name=keeper", "--role=db", "--port=auto", "--persistent-volume=data:data", "echo $PORT > data/port; exec sleep 600");
  const port = await eventually("the file", async () => Number(await admin("task", "files", "print", "keeper", "data/port")) || false);
  t.like(await items("task", "list", "--framework=keeper"), [{ ports: [{ begin: port, end: port }] }]);
  await admin("task", "files", "copy", "keeper", ".", secured.file("kept"));
  t.is(readFileSync(secured.file("kept/data/port"), "utf8"), `${port}\n`);
  await admin("framework", "teardown", "keeper", "--yes");
});

test.serial("probes and a wait follow a failover, and report an outage of etcd and of the masters", async (t) => {
  const { cluster, agent, operator } = secured;
  const agentPort = JSON.parse(await admin("agent", "inspect", agent.name, "-o", "json")).httpPort;
  writeFileSync(secured.file("token"), await secured.admin("token", "create", "framework", "cron", "--role=%"));
  const cronAt = (name: string) => startCron(cluster, `--token=${secured.file("token")}`, `--identity=${secured.file(name)}`);
  const active = await cronAt("cron1");
  await probeBecomes(active.port, "/readyz/leader", 200);
  const standby = await cronAt("cron2");
  for (const port of [...httpPorts, agentPort, standby.port]) await probeBecomes(port, "/readyz", 200);
  await probeBecomes(standby.port, "/readyz/leader", 503, /\[-\] leader/);
  t.is((await probe(agentPort, "/readyz/leader"))[0], 404);
  t.is((await probe(httpPorts[0]!, "/flags"))[0], 401);

  await admin("cron", "add", "nightly", "--", "true");
  const complete = (line: string) => admin("completion", "candidates", "fish", "--", "mesarch", "--timeout=90s", ...line.split(" "));
  t.is(await complete("cron history n"), "values\nnightly\n");
  t.is(await complete("agent drain a"), `values\n${agent.name}\n`);

  const leaderIndex = () =>
    eventually("exactly one master answers as the leader", async () => {
      const statuses = await Promise.all(
        httpPorts.map((port) =>
          probe(port, "/readyz/leader").then(
            ([status]) => status,
            () => 0,
          ),
        ),
      );
      const { leader } = await operator.status();
      const index = cluster.masters.findIndex(({ name }) => name === leader);
      return statuses.filter((status) => status === 200).length === 1 && statuses[index] === 200 && index;
    });
  await admin("run", "-d", "--name=patient", "exec sleep 600");
  // A standby may answer, and it learns of the task after the leader.
  const tasks = await eventually("the new task", () => complete("task kill pat").then((text) => text.includes("patient") && text));
  t.regex(tasks, /^values\npatient-\w+\t\w+\n$/);
  const waiting = as("ann", "wait", "task", "patient", "--for=ended", "--timeout=200s");
  const watches = cluster.masters.map(({ address }) => watch(t, address, "leader"));
  const agentWatch = watch(t, agent.address, "");
  await eventually("the first statuses", () => [...watches, agentWatch].every((statuses) => statuses.length > 0));
  const first = await leaderIndex();
  await cluster.kill(cluster.masters[first]!);
  const second = await leaderIndex();
  await eventually("the new leader's watch", () => watches[second]!.at(-1) === Serving.SERVING);

  cluster.etcd.members[0]!.pause();
  try {
    for (const port of httpPorts.filter((_, index) => index !== first)) {
      await probeBecomes(port, "/readyz", 503, /^\[-\] etcd: etcd does not answer$/m);
      t.deepEqual(await probe(port, "/livez"), [200, "ok\n"]);
    }
  } finally {
    cluster.etcd.members[0]!.resume();
  }

  await cluster.kill(...cluster.masters);
  for (const port of [agentPort, active.port, standby.port]) {
    await probeBecomes(port, "/readyz", 503, /^\[-\] master: /m);
    t.deepEqual(await probe(port, "/livez"), [200, "ok\n"]);
  }
  await eventually("the agent's watch", () => agentWatch.at(-1) === Serving.NOT_SERVING);
  cluster.masters[0]!.start();
  await eventually("the agent's watch", () => agentWatch.at(-1) === Serving.SERVING);
  await admin("task", "signal", "patient", "TERM");
  t.like(await waiting, { code: 0 });
});
