/** The helper processes of `service forward` and `service cp`. */
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { copyWithTask } from "../../../src/agent/containers/channels/copy.ts";
import { ProcessChannels } from "../../../src/agent/containers/channels/process-channels.ts";
import { childrenOf } from "../../../src/agent/containers/host/process-identity.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Linux, Root } from "../../support/prerequisites.ts";

const Host = { missing: Linux.missing || Root.missing };

test.skipIf(Host.missing)("the root of a container that sees the host's processes cannot inspect the copy's helper", async (t) => {
  const root = fs.mkdtempSync(join(tmpdir(), "mesarch-channels-"));
  t.teardown(() => fs.rmSync(root, { recursive: true }));
  const names = ["chown", "dac_override", "fowner", "setgid", "setuid", "kill"];
  const container = { capabilities: names.map((name) => `CAP_${name.toUpperCase()}`), openRoot: () => open(root) };
  const context = { user: { uid: 0, gid: 0, groups: [] }, workingDirectory: "/", container };
  const closed = new AbortController();
  const { ended } = await copyWithTask(context, { kind: "copyIn", path: "/", name: "file" }, [], closed.signal);
  t.teardown(async () => {
    closed.abort();
    await ended;
  });
  const isHelper = (pid) => fs.readlinkSync(`/proc/${pid}/exe`) === process.execPath;
  const helper = await eventually("the helper", () => childrenOf(process.pid).find(isHelper));
  const asContainer = ["--inh-caps=-all", `--bounding-set=-all,${names.map((name) => `+${name}`).join()}`];
  const rootOf = (pid) => spawnSync("setpriv", [...asContainer, "readlink", `/proc/${pid}/root`], { encoding: "utf8" }).stdout;
  t.is(rootOf("self"), "/\n");
  t.is(rootOf(helper), "");
});

test("many callers together start only a few helpers at a time", async (t) => {
  const created = Promise.withResolvers<undefined>();
  const channels = new ProcessChannels({ runtime: { waitUntilCreated: () => created.promise }, tools: {} } as any);
  const target = { runId: "run", sandbox: "/", holdsPort: () => true };
  const check = (key) => channels.open(target, { kind: "check", port: 80 }, { key, tier: "node" }, new AbortController().signal);
  const outcomes = Promise.allSettled(Array.from({ length: 100 }, (_, index) => check(`tenant ${index}`)));
  await new Promise(setImmediate);
  created.resolve(undefined);
  const refused = (await outcomes).filter((each) => each.status === "rejected");
  t.true(refused.length >= 76 && refused.length < 90, `${refused.length} were refused`);
  t.like(refused[0]?.reason, { code: "unavailable" });
  await t.notThrowsAsync(check("tenant 99"));
});
