/** The sample framework of Netflix Fenzo runs as released. Only JAVA_TOOL_OPTIONS brings the Java driver into it. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { JavaProgram } from "../drivers/java-programs.ts";
import { eventually } from "../support/time/eventually.ts";
import { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { missingPrerequisites } from "./host.ts";

const root = join(import.meta.dirname, "../..");
const folder = join(root, ".tools/fenzo");
const driver = join(root, "drivers/java/target/mesarch-mesos-driver.jar");
const Fenzo = {
  missing: missingPrerequisites("Fenzo", {
    "run scripts/interop fenzo where a JDK and Maven are installed": existsSync(join(folder, ".complete")) && existsSync(driver),
  }),
};
/** The sample launches this many tasks, each with one cpu, and exits when they have ended. */
const TASKS = 50;
const CPUS = 8;

test.skipIf(Fenzo.missing)("Fenzo's sample runs to its end, although the leader is killed", async (t) => {
  t.timeout(300_000);
  const httpPorts = await freePorts(2);
  const options = { masters: 2, agents: 1, etcd: { members: 1 }, httpPorts, resources: `cpus:${CPUS};mem:16384;disk:1024;ports:[31000-31099]` };
  await using cluster = await ProcessCluster.start(options);
  const command = ["-cp", join(folder, "*"), "com.netflix.fenzo.samples.TaskGenerator", `127.0.0.1:${httpPorts[0]}`];
  const fenzo = new JavaProgram(command, { JAVA_TOOL_OPTIONS: `-javaagent:${driver}` });
  const closed = once(fenzo.child, "close");
  t.teardown(() => {
    if (!t.passed) console.error([...fenzo.matching("Task Update"), ...fenzo.log.items].join("\n"));
    fenzo.child.kill("SIGKILL");
  });
  const tasksIn = (state) => fenzo.matching("Task Update").flatMap((line) => (line.endsWith(state) ? line.split(" ")[2] : []));

  await eventually("some tasks have finished", () => tasksIn("TASK_FINISHED").length >= CPUS);
  await cluster.kill(await cluster.leader());
  t.deepEqual(await closed, [0, null]);
  t.is(fenzo.matching("Registered").length, 2);
  const [finished, lost] = [new Set(tasksIn("TASK_FINISHED")), new Set(tasksIn("TASK_LOST"))];
  // The sample does not repeat a launch that was on its way to the killed leader. At most one launch for each cpu can be.
  t.true(lost.size <= CPUS);
  t.deepEqual([finished.size + lost.size, finished.union(lost).size], [TASKS, TASKS]);
});
