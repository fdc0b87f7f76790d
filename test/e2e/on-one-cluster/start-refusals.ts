/** Masters, agents and drills that must refuse to start and report the reason. */
import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { shared } from "./cluster.ts";
import { flaws, jobs } from "../traffic.ts";

test.serial("a master with a duplicate name exits without disturbing the cluster (2.14)", async (t) => {
  const cluster = shared();
  const [port] = await freePorts(1);
  for (const { name } of cluster.masters) {
    const twin = cluster.member(name, port!).start();
    t.is((await twin.exited).code, 4);
    t.regex(twin.stderr.items.join("\n"), new RegExp(`another master named ${name} runs at 127[^]*its own name`));
  }
  await cluster.whole();
  await using scheduler = await cluster.scheduler();
  t.deepEqual(await flaws(cluster, scheduler, await jobs(cluster, scheduler, 2)), []);
  await scheduler.session.teardown();
});

test.serial("a master whose port is in use reports the port and exits (2.14)", async (t) => {
  const taken = createServer().listen(0, "127.0.0.1");
  await once(taken, "listening");
  const { port } = taken.address() as AddressInfo;
  const [free] = await freePorts(1);
  for (const [master, option] of [
    [shared().member("m9", port), "--grpc-port"],
    [shared().member("m9", free!, [`--http-port=${port}`]), "--http-port"],
  ] as const) {
    master.start();
    t.not((await master.exited).code, 0);
    t.regex(master.stderr.items.join("\n"), new RegExp(`${port}[^]*${option}`));
  }
  taken.close();
});

test.serial("an agent whose port is in use reports the port and exits", async (t) => {
  const taken = createServer().listen(0, "127.0.0.1");
  await once(taken, "listening");
  const { port } = taken.address() as AddressInfo;
  const agent = shared().agent("agent-9", port).start();
  t.not((await agent.exited).code, 0);
  t.regex(agent.stderr.items.join("\n"), new RegExp(`${port}`));
  taken.close();
});

test.serial("drill: without --allow-drills it is rejected, names the option, harms nothing and writes no report", async (t) => {
  const cluster = shared();
  const leader = await cluster.leader();
  const reports = join(cluster.directory, "drills");
  for (const kind of ["crash", "hang", "agent-restart"]) {
    const { code, err } = await cluster.command("drill", "run", `--kind=${kind}`, "--canaries=1", `--reports=${reports}`);
    t.is(code, 4, kind);
    t.regex(err, /started without --allow-drills/);
  }
  t.is((await cluster.leader()).name, leader.name);
  t.true([...cluster.masters, ...cluster.agents].every(({ running }) => running));
  await t.throwsAsync(readdir(reports), { code: "ENOENT" });
});
