/** A real master and agent with Amazon's own emulator of EC2's metadata service, on loopback. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { commandTask } from "../../src/sdk/index.ts";
import { TaskStatus_Reason as Reason } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingPrerequisites } from "./host.ts";

const DAY_SECONDS = 86_400;
/** Shorter than EC2's two minutes, so that the test's wait for the kill has its usual limit. */
const NOTICE_MS = 25_000;
const VALUES = { "local-ipv4": "127.0.0.1", "instance-life-cycle": "spot" };

class Emulator {
  static readonly program = join(import.meta.dirname, "../../.tools/ec2/ec2-metadata-mock");
  static readonly missing = missingPrerequisites("Amazon's metadata emulator", {
    "run scripts/install/interop-ec2.sh": existsSync(Emulator.program),
  });

  /** It accepts only requests with a token of IMDSv2. */
  static async start(port: number, ...args: string[]): Promise<AsyncDisposable> {
    using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-ec2-"));
    const file = join(directory.path, "emulator.json");
    writeFileSync(file, JSON.stringify({ metadata: { values: VALUES } }));
    const child = spawn(Emulator.program, [...args, `--config-file=${file}`, "--hostname=127.0.0.1", `--port=${port}`, "--imdsv2"], {
      stdio: "ignore",
    });
    const exited = once(child, "exit");
    const stop = async (): Promise<void> => {
      child.kill();
      await exited;
    };
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(stop);
    await eventually("the emulator's port", async () => (await fetch(`http://127.0.0.1:${port}/latest/meta-data/`)).status === 401);
    return cleanup.move();
  }
}

test.skipIf(Emulator.missing)("an agent takes its zone from EC2's metadata, and drains itself at a Spot notice", async (t) => {
  const [port] = await freePorts(1);
  await using calm = await Emulator.start(port, `--mock-delay-sec=${DAY_SECONDS}`);
  const flags = ["--cloud=aws", `--cloud-metadata-url=http://127.0.0.1:${port}`];
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 }, masterFlags: flags, agentFlags: flags });
  const scheduler = await cluster.scheduler({ name: "web" });
  await scheduler.launch([commandTask({ id: "web", command: "sleep 600" })]);
  await scheduler.until("web", "TASK_RUNNING");
  const [offer] = scheduler.events.items.find(({ type }) => type === "offers").offers;
  t.like(offer.domain.faultDomain, { region: { name: "us-east-1" }, zone: { name: "us-east-1a" } });
  t.like(Object.fromEntries(offer.attributes.map(({ name, text }) => [name, text.value])), { cloud: "aws", preemptible: "true" });

  // The emulator takes a notice only at its start. The restart also ends the agent's token.
  await calm[Symbol.asyncDispose]();
  const stopsAt = new Date(Date.now() + NOTICE_MS).toISOString().replace(/\.\d+/, "");
  await using _ = await Emulator.start(port, "spot", "--action=terminate", `--time=${stopsAt}`);
  await cluster.agents[0].logged(/about to stop this host/);
  t.is((await scheduler.until("web", "TASK_KILLED")).reason, Reason.REASON_AGENT_DRAINING);
});
