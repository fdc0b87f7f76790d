/** A client that uses only ZooKeeper finds the leader through failures of masters and of ZooKeeper. */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { Collector } from "../support/collector.ts";
import { eventually } from "../support/time/eventually.ts";
import { type Member, ProcessCluster } from "../support/clusters/process-cluster.ts";
import { missingPrerequisites, Java, Python } from "./host.ts";
import { ZooKeeperServer } from "./zookeeper-server.ts";

class Host {
  static readonly missing = missingPrerequisites("ZooKeeper", {
    "install ZooKeeper (apt-get install zookeeper)": ZooKeeperServer.isInstalled && Java.isInstalled,
    "run scripts/interop where Debian's packages can be had": Python.has("kazoo"),
  });
}

const PATH = "/mesos/cluster";

/** Records the masters that a ZooKeeper client reads after each change. */
class Client implements Disposable {
  readonly seen = new Collector<{ readonly at: number; readonly masters: readonly string[] }>();
  readonly #process: ChildProcess;

  constructor(server: string) {
    const program = join(import.meta.dirname, "masters-seen.py");
    this.#process = spawn(Python.program, [program, server, PATH], { stdio: ["pipe", "pipe", "inherit"], env: { ...process.env, ...Python.env } });
    createInterface(this.#process.stdout!).on("line", (line) => {
      const [at, ...masters] = line.split(" ");
      this.seen.add({ at: Number(at) * 1_000, masters });
    });
  }

  [Symbol.dispose](): void {
    this.#process.kill("SIGKILL");
  }
}

test.serial.skipIf(Host.missing)("clients find each leader and never a non-leader, through failures of leaders and of ZooKeeper", async (t) => {
  await using zooKeeper = await ZooKeeperServer.start();
  const httpPorts = await freePorts(3);
  await using cluster = await ProcessCluster.start({ agents: 0, httpPorts, masterFlags: [`--zk=zk://user:secret@${zooKeeper.address}${PATH}`] });
  using client = new Client(zooKeeper.address);
  const httpOf = (name: string): string => `127.0.0.1:${httpPorts[cluster.masters.findIndex((master) => master.name === name)]}`;
  const isFound = (leader: Member, masters: readonly string[]): boolean => masters[0] === httpOf(leader.name) && masters.length > 1;
  /** Resolves when the client lists the successor of `old` first, followed by other masters. */
  const agree = (old?: Member, reader = client): Promise<Member> =>
    eventually("the leader is found", async () => {
      const leader = await cluster.leader();
      return leader !== old && isFound(leader, reader.seen.items.at(-1)?.masters ?? []) && leader;
    });

  await agree();
  for (const [what, act] of [
    ["killed", (leader: Member) => cluster.kill(leader)],
    ["frozen", (leader: Member) => leader.pause()],
    ["told to step down", () => cluster.cli("leader", "step-down").exited],
    ["stopped", (leader: Member) => leader.end("SIGTERM")],
  ] as const) {
    const old = await agree();
    await act(old);
    const next = await agree(old);
    const { at } = client.seen.items.findLast(({ masters }, i, all) => masters[0] === httpOf(next.name) && all[i - 1]?.masters[0] !== masters[0])!;
    t.log(
      `leader ${what}: the next one was found ${Math.round(at - Date.parse(next.log.findLast(({ msg }) => msg === "leading")!.time))} ms after it led`,
    );
    old.resume();
    old.start();
    await cluster.whole();
  }

  await zooKeeper.kill();
  await cluster.whole();
  await zooKeeper.start();
  const old = await cluster.leader();
  await cluster.kill(old);
  await agree(old);

  // A client that reads during a change ("gone") reads again. A busy host may have had more leader changes than this test caused.
  const seen = client.seen.items.map(({ masters }) => masters[0]).filter((first) => first !== undefined && first !== "gone");
  const found = seen.filter((first, i) => first !== seen[i - 1]);
  const led = cluster.masters
    .flatMap(({ log }) => log.filter(({ msg }) => msg === "leading"))
    .toSorted((a, b) => (a.time < b.time ? -1 : 1))
    .map(({ name }) => httpOf(name));
  let next = 0;
  for (const first of found) next = led.indexOf(first, next) + 1 || Infinity;
  t.not(next, Infinity, `clients were sent to ${found}, and the leaders were ${led}`);

  await zooKeeper.kill();
  await zooKeeper.forget();
  await zooKeeper.start();
  // ZooKeeper rejects a client that has seen the lost data.
  using another = new Client(zooKeeper.address);
  await agree(undefined, another);
});
