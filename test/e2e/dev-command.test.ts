/** `mesarch dev` as a person plays with it. */
import { once } from "node:events";
import { existsSync, readFileSync, statSync } from "node:fs";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { type DevProcess, PROCESSES_FILE } from "../../src/cli/dev/dev-cluster.ts";
import { freeBasePort } from "../../src/cli/dev/free-ports.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";
import { hasProgram, IngressTools } from "../support/hosts/host-programs.ts";
import { eventually } from "../support/time/eventually.ts";
import { FakeZooKeeper } from "../support/fakes/fake-zookeeper.ts";
import { MesarchProcess } from "../support/clusters/mesarch-process.ts";

/** Counts aloud, after its own pid. */
const COUNT = 'echo "pid $$"; n=0; while :; do n=$((n+1)); echo "line $n"; sleep 0.1; done';

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

interface Size {
  readonly masters: number;
  readonly agents: number;
}

class Playground {
  readonly #directory: string;
  readonly dev: MesarchProcess;
  readonly #masters: readonly string[];
  readonly #commands: MesarchProcess[] = [];
  /** For a test that is broken off. */
  readonly #onExit = (): void => this.dev.kill("SIGINT");

  private constructor(directory: string, basePort: number, { masters, agents }: Size, args: readonly string[]) {
    this.#directory = directory;
    this.#masters = Array.from({ length: masters }, (_, i) => `127.0.0.1:${basePort + i}`);
    const size = ["--etcd=1", `--masters=${masters}`, `--agents=${agents}`];
    this.dev = new MesarchProcess(["dev", `--base-port=${basePort}`, ...size, ...args], { TMPDIR: directory });
    process.on("exit", this.#onExit);
  }

  /** Resolves when the banner is shown. All ends with the test. */
  static async open(t: ExecutionContext, size: Size, ...args: string[]): Promise<Playground> {
    const basePort = await freeBasePort(size.masters, size.agents);
    const playground = new Playground(await mkdtemp(join(tmpdir(), "mesarch-play-")), basePort, size, args);
    t.teardown(() => playground.#close(t.passed));
    playground.dev.start();
    await playground.dev.stdout.until("the banner", () => /Ctrl-C stops everything/.test(playground.dev.text));
    return playground;
  }

  /** Where it keeps its data, by its own word. */
  get data(): string {
    return /data and logs: (\S+)/.exec(this.dev.text)![1]!;
  }

  get processes(): DevProcess[] {
    return JSON.parse(readFileSync(join(this.data, PROCESSES_FILE), "utf8")) as DevProcess[];
  }

  pid(name: string): number {
    return this.processes.find((each) => each.name === name)!.pid!;
  }

  /** Runs a task for as long as that is looked at. */
  run(command: string): MesarchProcess {
    const run = new MesarchProcess(["run", command], { MESARCH_MASTERS: this.#masters.join(",") });
    this.#commands.push(run);
    return run.start();
  }

  /** What a command that has to succeed prints. */
  async said(...args: string[]): Promise<string> {
    const { code, out, err } = await runCliInProcess(this.#masters, ...args);
    if (code !== 0) throw new Error(`${args.join(" ")} ended with ${code}: ${err}`);
    return out;
  }

  async leader(): Promise<string> {
    // Its exit code may say that there are warnings, as there should be for a while after some deaths.
    const { out } = await runCliInProcess(this.#masters, "status", "-o", "json");
    return (JSON.parse(out) as { status: { leader: string } }).status.leader;
  }

  async leftovers(): Promise<string[]> {
    return readdir(this.#directory);
  }

  async #close(passed: boolean): Promise<void> {
    if (!passed) console.error(this.dev.text, this.dev.stderr.items.join("\n"));
    await Promise.all([this.dev.end("SIGINT"), ...this.#commands.map((each) => each.end("SIGKILL"))]);
    await rm(this.#directory, { recursive: true, force: true });
    process.off("exit", this.#onExit);
  }
}

function lines(run: MesarchProcess): number[] {
  return [...run.text.matchAll(/^line (\d+)$/gm)].map(([, n]) => Number(n));
}

async function more(run: MesarchProcess): Promise<void> {
  const seen = lines(run).length;
  await run.stdout.until("more lines", () => lines(run).length > seen + 3);
}

test.serial("dev: a task goes on while leader, agent and etcd are killed by what processes.json says; Ctrl-C leaves nothing (I9, I10, I13)", async (t) => {
  const play = await Playground.open(t, { masters: 2, agents: 1 });
  t.is(statSync(play.data).mode & 0o777, 0o711, "tasks of other users can reach their sandboxes");
  const run = play.run(COUNT);
  await more(run);
  const task = Number(/^pid (\d+)$/m.exec(run.text)![1]);
  const leader = await play.leader();
  const { http } = play.processes.find(({ name }) => name === leader)!;
  const state = (await (await fetch(`http://${http}/state`)).json()) as { readonly slaves: readonly { readonly pid: string }[] };
  const agents = play.processes.filter(({ name }) => name.startsWith("agent-")).map((agent) => `slave(1)@${agent.http}`);
  t.deepEqual(state.slaves.map(({ pid }) => pid).sort(), agents, "tools for Mesos find the agents");

  for (const victim of [leader, "agent-0", "etcd-0"]) {
    const killed = play.pid(victim);
    process.kill(killed, "SIGKILL");
    await play.dev.stdout.until(`${victim} is there again`, () => play.dev.text.includes(`${victim} restarted`));
    t.not(play.pid(victim), killed);
    await more(run);
  }
  t.not(await play.leader(), "");
  t.regex(play.dev.text, new RegExp(`m\\d leads \\(epoch .*\\), \\d+ ms after ${leader} died`));
  t.true(exists(task));
  const said = lines(run);
  t.deepEqual(said, said.map((_, i) => i + 1));

  const pids = [task, ...play.processes.map(({ pid }) => pid!)];
  t.is(pids.length, 1 + 2 + 1 + 1 + 2 + Number(hasProgram("haproxy")), "the task, masters, the agent, etcd, the frameworks, the ingress");
  t.like(await play.dev.end("SIGINT"), { code: 0 });
  t.regex(play.dev.text, /killing 1 task[^]*all tasks ended and temporary data removed/);
  await eventually("the end of all processes", () => !pids.some(exists));
  t.deepEqual(await play.leftovers(), []);
});

test.serial("dev --data-dir: the tasks go on without it, and are found again by the next (8.4, I6, I9)", async (t) => {
  const data = await mkdtemp(join(tmpdir(), "mesarch-kept-"));
  t.teardown(() => rm(data, { recursive: true, force: true }));
  const play = await Playground.open(t, { masters: 1, agents: 1 }, `--data-dir=${data}`);
  const run = await play.said("run", "--detach", "--name=kept", 'echo "pid $$"; exec sleep 1000');
  const [, id] = /^task (\S+)$/m.exec(run) as unknown as [string, string];
  const task = Number(await eventually("the task's pid", async () => /^pid (\d+)\n/.exec(await play.said("task", "logs", id))?.[1]));
  t.like(await play.dev.end("SIGINT"), { code: 0 });
  t.true(exists(task) && existsSync(data));

  play.dev.start();
  await play.dev.stdout.until("the second banner", () => play.dev.text.split("Ctrl-C stops everything").length === 3);
  await play.said("task", "kill", id);
  await eventually("the end of the task", () => !exists(task));
  t.like(await play.dev.end("SIGINT"), { code: 0 });
});

/** Starts a service with one instance, and returns the pid of that. */
async function startService(play: Playground): Promise<number> {
  const [file, pidFile] = [join(play.data, "web.json"), join(play.data, "web.pid")];
  await writeFile(file, JSON.stringify({ id: "web", cmd: `echo $$ > ${pidFile}; exec sleep 1000`, cpus: 0.1 }));
  await play.said("service", "apply", file);
  return eventually("the instance's pid", () => (existsSync(pidFile) && Number(readFileSync(pidFile, "utf8"))) || undefined);
}

test.serial("dev --data-dir: services and cron jobs are kept through a restart, and an instance keeps running", async (t) => {
  const data = await mkdtemp(join(tmpdir(), "mesarch-kept-"));
  t.teardown(() => rm(data, { recursive: true, force: true }));
  const play = await Playground.open(t, { masters: 1, agents: 1 }, `--data-dir=${data}`);
  const instance = await startService(play);
  await play.said("cron", "add", "nightly", "--schedule", "0 3 * * *", "--", "true");
  t.like(await play.dev.end("SIGINT"), { code: 0 });

  play.dev.start();
  await play.dev.stdout.until("the second banner", () => play.dev.text.split("Ctrl-C stops everything").length === 3);
  t.regex(await play.said("cron", "list"), /nightly +0 3 \* \* \*/);
  await eventually("the reconciled instance", async () => /web .*1\/1/.test(await play.said("service", "list")));
  t.true(exists(instance));
  await play.said("service", "remove", "web");
  await eventually("the end of the instance", () => !exists(instance));
  t.like(await play.dev.end("SIGINT"), { code: 0 });
});

test.serial("dev: Ctrl-C ends the instances of services, and none is replaced", async (t) => {
  const play = await Playground.open(t, { masters: 1, agents: 1 });
  const pids = [await startService(play), ...play.processes.map(({ pid }) => pid!)];
  t.like(await play.dev.end("SIGINT"), { code: 0 });
  t.regex(play.dev.text, /killing 1 task[^]*all tasks ended and temporary data removed/);
  await eventually("the end of all processes", () => !pids.some(exists));
  t.deepEqual(await play.leftovers(), []);
});

test.serial.skipIf(IngressTools.missing)("dev: a service answers at the URL of its route, and Ctrl-C stops HAProxy", async (t) => {
  const play = await Playground.open(t, { masters: 1, agents: 1 });
  const { address, http } = play.processes.find(({ name }) => name === "ingress")!;
  const url = `http://localhost:${address.split(":")[1]}`;
  const file = join(play.data, "web.json");
  const server = "http.createServer((_, response) => response.end('hello')).listen(process.env.PORT0, process.env.HOST)";
  const routes = [{ host: "localhost" }, { host: "localhost", path: "/admin", basicAuth: { secret: "staff" } }];
  await writeFile(file, JSON.stringify({ id: "web", args: [process.execPath, "-e", server], cpus: 0.1, routes }));
  await play.said("service", "apply", file);
  const get = async (target: string): Promise<string> => (await fetch(target)).text();
  await eventually("the response", async () => (await get(url)) === "hello");
  await eventually("the URL", async () => (await play.said("route", "list")).includes(url));
  await eventually("the metric", async () => (await get(`http://${http}/metrics`)).includes('ingress_responses_total{service="/web",status="2xx"} 1'));
  t.regex(await play.said("route", "list"), /\/admin .*basicAuth +the route is closed/);
  await writeFile(join(play.data, "staff"), "ann:$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS.\n");
  await play.said("secret", "set", "staff", join(play.data, "staff"));
  await eventually("the question for a password", async () => (await fetch(`${url}/admin`)).status === 401);
  t.is(await (await fetch(`${url}/admin`, { headers: { authorization: `Basic ${btoa("ann:secret")}` } })).text(), "hello");
  const haproxy = Number(readFileSync(join(play.data, "ingress/haproxy.pid"), "utf8"));
  t.like(await play.dev.end("SIGINT"), { code: 0 });
  await eventually("the end of HAProxy", () => !exists(haproxy));
  t.deepEqual(await play.leftovers(), []);
});

test.serial("dev: each agent answers at a host name of its own, and at 127.0.0.1", async (t) => {
  const play = await Playground.open(t, { masters: 1, agents: 2 });
  const get = async <T>(url: string): Promise<T> => (await (await fetch(url)).json()) as T;
  const agents = await eventually("two agents", async () => {
    const { slaves } = await get<{ slaves: { id: string; hostname: string; port: number }[] }>(`http://${play.processes[0]!.http}/slaves`);
    return slaves.length === 2 ? slaves : undefined;
  });
  t.not(agents[0]!.hostname, agents[1]!.hostname);
  for (const { id, hostname, port } of agents) {
    // The leader knows an agent's id before the agent does.
    await eventually("the agent's id", async () => (await get<{ id?: string }>(`http://${hostname}:${port}/state`)).id || undefined);
    for (const host of [hostname, "127.0.0.1"]) t.like(await get(`http://${host}:${port}/state`), { id });
  }
  t.like(await play.dev.end("SIGINT"), { code: 0 });
});

test.serial("dev: a port that is taken is named, and nothing is started", async (t) => {
  const basePort = await freeBasePort(3, 2);
  await using other = createServer().listen(basePort, "127.0.0.1");
  await once(other, "listening");
  const directory = await mkdtemp(join(tmpdir(), "mesarch-play-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const dev = new MesarchProcess(["dev", `--base-port=${basePort}`], { TMPDIR: directory }).start();
  t.is((await dev.exited).code, 1);
  t.regex(dev.text, /starting 3 etcd members, 3 masters, 2 agents$/m);
  t.regex(dev.stderr.items.join("\n"), new RegExp(`port ${basePort} is in use[^]*--base-port`));
  t.deepEqual(await readdir(directory), []);
});

test.serial("dev --zk: the masters are published, and the status lists Mesos on that path and libmesos at a standby", async (t) => {
  const zooKeeper = await FakeZooKeeper.start();
  t.teardown(() => zooKeeper[Symbol.asyncDispose]());
  const play = await Playground.open(t, { masters: 2, agents: 1 }, "--no-frameworks", `--zk=zk://${zooKeeper.address}/mesos`);
  await eventually("both masters are published", () => zooKeeper.children("/mesos").length === 2);
  zooKeeper.put("/mesos/json.info_0000000099", JSON.stringify({ id: "mesos" }));
  const leader = await play.leader();
  const standby = play.processes.find(({ name }) => /^m\d$/.test(name) && name !== leader)!;
  await fetch(`http://${standby.http}/master/mesos.scheduler.Call`, { method: "POST", headers: { "Libprocess-From": "scheduler@127.0.0.1:41234" } });
  const problems = await eventually("both problems are listed", async () => {
    const { out } = await runCliInProcess([standby.address], "status", "-o", "json");
    const listed = JSON.parse(out).problems.filter(({ subject }) => ["ZooKeeper", "libmesos"].includes(subject));
    return listed.length === 2 && Object.fromEntries(listed.map((problem) => [problem.subject, problem]));
  });
  t.regex(problems.libmesos.cause, /^a framework at 127\.0\.0\.1:41234 /);
  t.regex(problems.libmesos.remedy, /Java driver/);
  await eventually("only Mesos' node is left", () => zooKeeper.children("/mesos").length === 1);
});
