/** Container tasks on real agents. Requires root, control groups and runc. */
import test from "ava";
import { commandTask, exitStatus } from "../../../src/sdk/index.ts";
import { buildImage, missingPrerequisite, shellLayer, TestRegistry } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { shared } from "./cluster.ts";

const Images = { missing: Runc.missing ?? missingPrerequisite };

async function run(...args) {
  const { code, out } = await shared().command("run", "--quiet", ...args);
  return [code, out];
}

test.serial.skipIf(Runc.missing)("`mesarch run` mounts the requested volumes with the requested access", async (t) => {
  t.deepEqual(await run("--volume", "/usr/share/doc:/mnt:ro", "--", "[ -d /mnt/coreutils ] && ! touch /mnt/x && echo $PPID && exit 3"), [3, "1\n"]);
  const [code, text] = await run("--volume", "own:/srv", "--", "echo kept > /srv/file; cat own/file; id -u");
  t.is(code, 0, text);
  t.is(text, "kept\n0\n");
});

test.serial.skipIf(Images.missing)("`mesarch run` runs a container image, and its container outlives the agent", async (t) => {
  await using registry = await TestRegistry.start();
  const config = {
    Entrypoint: ["/bin/sh", "-c"],
    Cmd: ["echo $GREETING; id -u; pwd; ls / | tr '\\n' ' '"],
    Env: ["GREETING=hello", "PATH=/bin"],
    WorkingDir: "/srv",
    User: "1000",
  };
  const reference = await registry.push("tool", buildImage([await shellLayer()], config));
  t.deepEqual(await run("--image", reference, "--mem", "64"), [0, "hello\n1000\n/srv\nbin dev etc mnt proc srv sys tmp "]);

  const tool = { image: { type: 2, docker: { name: reference } }, containerPath: "/mnt", mode: 2 };
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const command = "echo begun >> $MESOS_SANDBOX/log; until [ -e $MESOS_SANDBOX/end ]; do /bin/busybox sleep 0.05; done; exit 3";
  const beheld = commandTask({ id: "beheld", command: "/mnt/bin/busybox true && ! touch /mnt/x" });
  await scheduler.launch([{ ...beheld, container: { type: 2, volumes: [tool], networkInfos: [] } }]);
  await scheduler.until("beheld", "TASK_FINISHED");
  await scheduler.launch([commandTask({ id: "lasting", command, container: { image: reference } })]);
  await scheduler.until("lasting", "TASK_RUNNING");
  const agent = cluster.agents[0];
  await cluster.kill(agent);
  agent.start();
  await cluster.whole();
  // The leader may not have noticed the agent's restart yet.
  const lines = await eventually("exec into the container succeeds", async () => {
    const { code, out } = await cluster.command("task", "exec", "lasting", "--", "sh", "-c", "/bin/busybox wc -l < $MESOS_SANDBOX/log");
    return code === 0 && out;
  });
  t.is(lines.trim(), "1");
  await cluster.command("task", "exec", "lasting", "--", "sh", "-c", "/bin/busybox touch $MESOS_SANDBOX/end");
  t.is(exitStatus(await scheduler.until("lasting", "TASK_FAILED")), 3);
});

test.serial.skipIf(Images.missing)("a Docker task is stopped with the signal that its image names", async (t) => {
  await using registry = await TestRegistry.start();
  const image = await registry.push("stopping", buildImage([await shellLayer()], { StopSignal: "SIGRTMIN+3" }));
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const command = "trap 'exit 37' 37; echo ready; while :; do /bin/busybox sleep 0.05; done";
  const docker = { image, parameters: [{ key: "stop-timeout", value: "3600" }], portMappings: [] };
  await scheduler.launch([{ ...commandTask({ id: "stopping", command }), container: { type: 1, docker, volumes: [], networkInfos: [] } }]);
  await eventually("the signal handler is installed", async () => (await cluster.command("task", "logs", "stopping")).out.includes("ready"));
  await cluster.command("task", "kill", "stopping");
  t.is(exitStatus(await scheduler.until("stopping", "TASK_KILLED")), 37);
});
