import { cpSync, mkdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { packagesOf, root, run, type Site, testExample, until } from "./example.ts";
import { MEMORY_LIMITS, memoryLimitsOf } from "./java-processes.ts";
import { TASK_USER } from "./site.ts";

/** The agents' Hadoop client and the input files, where every user can read them. */
const home = join(tmpdir(), `mesarch-hadoop-${process.pid}`);
const INPUT = ["ARCHITECTURE.md", "README.md"].map((name) => join(home, "input", name));
const DAEMONS = ["namenode", "datanode", "resourcemanager", "nodemanager"].map((name) => `hadoop/${name}`);

function install(): void {
  cpSync(packagesOf("hadoop"), home, { recursive: true });
  cpSync(join(root, "examples/hadoop"), home, { recursive: true });
  mkdirSync(join(home, "input"));
  for (const file of INPUT) cpSync(join(root, file.slice(file.lastIndexOf("/"))), file);
}

function inputText(): string {
  return INPUT.map((file) => readFileSync(file, "utf8")).join("");
}

function hadoop(site: Site, ...args: string[]): Promise<string> {
  return site.command("service", "exec", "hadoop/client", "--", "bin/hadoop", ...args);
}

async function addressOf(site: Site, id: string, portName: string): Promise<string> {
  const [{ hostAddress, ports }] = await site.instances(id);
  return `${hostAddress}:${ports.find(({ name }) => name === portName)!.hostPort}`;
}

/** The states of YARN's applications, sorted. */
async function applications(site: Site): Promise<string[]> {
  const response = await fetch(`http://${await addressOf(site, "hadoop/resourcemanager", "http")}/ws/v1/cluster/apps`);
  const { apps } = (await response.json()) as { apps: { app?: { state: string }[] } | null };
  return (apps?.app ?? []).map(({ state }) => state).toSorted();
}

/** Compares the total with `wc`, and each word with a count of our own. */
async function checkCounts(t: ExecutionContext, site: Site, directory: string): Promise<void> {
  const lines = (await hadoop(site, "fs", "-cat", `${directory}/part-*`)).trimEnd().split("\n");
  const counts = new Map(lines.map((line) => line.split("\t")).map(([word, count]) => [word, Number(count)]));
  const total = counts.values().reduce((sum, count) => sum + count, 0);
  // POSIXLY_CORRECT keeps a no-break space from separating words.
  const wc = await run("wc", ["-w", ...INPUT], { LC_ALL: "C.UTF-8", POSIXLY_CORRECT: "1" });
  t.is(total, Number(/(\d+) total/.exec(wc)![1]));
  const words = Map.groupBy(inputText().match(/[^ \t\n\r\f]+/g)!, (word) => word);
  t.deepEqual(Object.fromEntries(counts), Object.fromEntries(words.entries().map(([word, all]) => [word, all.length])));
  t.log(`${total} words, ${counts.size} of them distinct`);
}

/** Runs a task whose agent fetches these files from HDFS, and returns what the command prints. */
async function withFetched(site: Site, paths: readonly string[], command: string): Promise<string> {
  const namenode = await addressOf(site, "hadoop/namenode", "rpc");
  return site.command("run", "--quiet", `--user=${TASK_USER}`, ...paths.map((path) => `--uri=hdfs://${namenode}${path}`), command);
}

testExample({
  name: "hadoop",
  system: "Hadoop",
  version: "3.5",
  ran: "HDFS on volumes, a word count on YARN, hdfs:// URIs",
  programs: ["java", "curl"],
  needs: MEMORY_LIMITS,
  secured: true,
  agentFlags: [`--hadoop-home=${home}`, `--http-port=${(await freePorts(1))[0]}`],
  cleanUp: () => rm(home, { recursive: true, force: true }),
  withoutFaults: [
    "a word count equals wc, and an agent fetches from HDFS",
    async (t, site): Promise<void> => {
      install();
      await site.deploy("hadoop");
      const limits = ["NameNode", "DataNode", "ResourceManager", "NodeManager"].map((daemon) => memoryLimitsOf(site, daemon));
      t.deepEqual(limits, [[512], [512, 512], [512], [1536, 1536]]);
      await run("tar", ["-czf", join(home, "input/documents.tar.gz"), "-C", join(home, "input"), "ARCHITECTURE.md", "README.md"]);
      await hadoop(site, "fs", "-put", join(home, "input"), "/input");
      await hadoop(site, "jar", "wordcount.jar", "/input/*.md", "/plain");
      await checkCounts(t, site, "/plain");

      t.is(await withFetched(site, ["/input/documents.tar.gz"], "cat ARCHITECTURE.md README.md"), inputText());
      await t.throwsAsync(withFetched(site, ["/input/missing"], "true"), { message: /\/input\/missing.*No such file or directory/ });
    },
  ],
  withFaults: [
    "a word count continues through a leader kill, and the files outlive every daemon",
    async (t, site): Promise<void> => {
      const old = await site.taskIds(...DAEMONS);
      const killInMidJob = async (): Promise<void> => {
        await until("the job runs", async () => (await applications(site)).includes("RUNNING"));
        // The job's application master is limited as part of its node manager's task.
        t.deepEqual(memoryLimitsOf(site, "MRAppMaster"), [1536]);
        await site.killLeader();
        t.deepEqual(await applications(site), ["FINISHED", "RUNNING"]);
      };
      await until("the end of the first job", () => memoryLimitsOf(site, "MRAppMaster").length === 0);
      await Promise.all([hadoop(site, "jar", "wordcount.jar", "/input/*.md", "/faults"), killInMidJob()]);
      t.deepEqual(await site.taskIds(...DAEMONS), old);
      await until("the end of the second job", async () => !(await applications(site)).includes("RUNNING"));

      await site.restart("hadoop");
      const current = await site.taskIds(...DAEMONS);
      t.is(new Set([...old, ...current]).size, 12);
      await checkCounts(t, site, "/faults");
      t.is(await withFetched(site, ["/input/ARCHITECTURE.md", "/input/README.md"], "cat ARCHITECTURE.md README.md"), inputText());
      t.regex(await hadoop(site, "fsck", "/input"), /Number of data-nodes:\s+2\n[^]*Average block replication:\s+2\.0\n[^]*is HEALTHY/);
      t.deepEqual(await applications(site), ["FINISHED", "FINISHED"]);
      t.deepEqual(
        (await site.failedTasks()).filter((id) => id.startsWith("hadoop_")),
        [],
      );
    },
  ],
});
