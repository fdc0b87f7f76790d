import test from "ava";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FirewallRepair } from "../../../src/agent/networks/firewall-repair.ts";

const LISTING = "-A FORWARD -j CNI-FORWARD\n-A CNI-FORWARD -s 10.0.0.2/32 -j ACCEPT";
const attachment = {
  network: { name: "test", plugins: [{ type: "firewall" }] },
  wanted: { ports: [] },
  result: { ips: [{ address: "10.0.0.2/24" }] },
};

test("a poll at rest asks the monitor once for all runs, and lists the rules again after a change", async (t) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "firewall-"));
  await writeFile(join(directory.path, "iptables"), `#!/bin/sh\necho '${LISTING}'\n`, { mode: 0o755 });
  const { PATH } = process.env;
  t.teardown(() => void (process.env["PATH"] = PATH));
  process.env["PATH"] = directory.path;
  const counts = { listings: 0, questions: 0 };
  let isUnchanged = true;
  const monitor = { beginCheck: () => ((counts.listings += 1), () => ((counts.questions += 1), isUnchanged)) };
  const firewall = new FirewallRepair(async () => t.fail("no rule is missing"));
  for (let run = 0; run < 100; run += 1) firewall.watch(String(run), [attachment]);

  await firewall.repair(undefined, monitor);
  t.deepEqual(await firewall.repair(undefined, monitor), { restored: 0 });
  t.deepEqual(counts, { listings: 1, questions: 1 });
  isUnchanged = false;
  await firewall.repair(undefined, monitor);
  t.is(counts.listings, 2);
});
