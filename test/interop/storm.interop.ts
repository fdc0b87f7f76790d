import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { type Site, testExample, until } from "./example.ts";
import { javaProcesses, MEMORY_LIMITS, memoryLimitsOf } from "./java-processes.ts";

const DAEMONS = ["zookeeper", "nimbus", "supervisor"].map((name) => `storm/${name}`);

function storm(site: Site, ...args: string[]): Promise<string> {
  return site.command("service", "exec", "storm/client", "--", "bin/storm", ...args);
}

/** The totals that the topology has logged, oldest first. They are read from the sandboxes, which works while an agent is down. */
function totals({ cluster }: Site): number[] {
  const output = globSync(join(cluster.directory, "agent-*/sandboxes/*/stdout")).map((file) => readFileSync(file, "utf8"));
  return Array.from(output.join("").matchAll(/counted (\d+) words/g), ([, total]) => Number(total));
}

async function progress(site: Site): Promise<void> {
  const count = totals(site).length;
  await until("higher totals", () => totals(site).length >= count + 2);
}

function workerPids(site: Site): number[] {
  return javaProcesses(site).flatMap(({ pid, mainClass }) => (mainClass === "Worker" ? [pid] : []));
}

testExample({
  name: "storm",
  system: "Storm",
  version: "3.2",
  ran: "three ZooKeeper servers, Nimbus, a topology on two supervisors",
  programs: ["java", "bash"],
  needs: MEMORY_LIMITS,
  secured: true,
  agentFlags: [`--http-port=${(await freePorts(1))[0]}`],
  withoutFaults: [
    "a topology counts words in two workers",
    async (t, site): Promise<void> => {
      await site.deploy("storm");
      await storm(site, "jar", "wordcount.jar", "WordCountTopology");
      await progress(site);
      const limits = ["QuorumPeerMain", "Nimbus", "Supervisor", "Worker"].map((mainClass) => memoryLimitsOf(site, mainClass));
      t.deepEqual(limits, [[384, 384, 384], [512], [1024, 1024], [1024, 1024]]);
      t.regex(await site.command("service", "logs", "storm/supervisor"), /counted 50 words/);
    },
  ],
  withFaults: [
    "the same workers keep counting through a leader kill, a restart of every agent and a rolling restart of ZooKeeper",
    async (t, site): Promise<void> => {
      const { cluster } = site;
      const [tasks, workers] = [await site.taskIds(...DAEMONS), workerPids(site)];
      await site.killLeader();
      await progress(site);
      for (const agent of cluster.agents) {
        await cluster.kill(agent);
        await progress(site);
        agent.start();
        await until("the agent's return", () => cluster.whole().then(() => true));
      }
      await progress(site);
      t.deepEqual(await site.taskIds(...DAEMONS), tasks);

      await site.restart("storm/zookeeper");
      await progress(site);
      t.regex(await storm(site, "list"), /wordcount +ACTIVE +\d+ +2 /);
      t.deepEqual(workerPids(site), workers);
      // The counts are in the workers' memory, and the bolt logs after every 50 words. A restart would break the series.
      const logged = totals(site);
      t.deepEqual(
        logged,
        logged.map((_, index) => 50 * (index + 1)),
      );
      t.deepEqual(await site.failedTasks(), []);
      t.log(`${logged.at(-1)} words were counted`);
    },
  ],
});
