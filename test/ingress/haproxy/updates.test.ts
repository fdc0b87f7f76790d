/** HAProxy is replaced on disk, as by a package upgrade. */
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ava from "ava";
import { findHaproxy } from "../../../src/ingress/haproxy/program.ts";
import { REPEAT_MS, SETTLE_MS } from "../../../src/util/programs/program-updates.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);

async function openUpdatableRig(t) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-haproxy-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const program = join(directory, "haproxy");
  const original = await findHaproxy(process.env.MESARCH_HAPROXY);
  function install(script = `exec '${original}' "$@"`) {
    writeFileSync(`${program}.new`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    renameSync(`${program}.new`, program);
  }
  install();
  const rig = await openRig(t, { program });
  await rig.apply({ web: service(["a.test"], await rig.instance("web")) });
  /** Returns the number of reloads meanwhile. */
  async function pass(ms) {
    const before = await rig.haproxy.processes();
    for (let passed = 0; passed < ms; passed += SETTLE_MS) {
      rig.now += SETTLE_MS;
      await rig.ingress.maintain().catch((error) => rig.warnings.push(error));
    }
    return (await rig.haproxy.processes()).reloads - before.reloads;
  }
  return { rig, install, pass };
}

test("a replaced program causes one reload, which fails no request and closes no connection", async (t) => {
  const { rig, install, pass } = await openUpdatableRig(t);
  t.is(await pass(REPEAT_MS), 0);
  const worker = await rig.worker();
  const socket = await rig.webSocket("a.test");
  const results = new Set();
  const done = new AbortController();
  t.teardown(() => done.abort());
  const clients = [1, 2, 3].map(async () => {
    while (!done.signal.aborted) results.add(await rig.get("a.test", { method: "POST" }).catch(String));
  });
  install();
  t.is(await pass(2 * REPEAT_MS), 1);
  done.abort();
  await Promise.all(clients);
  t.deepEqual([...results], ["web"]);
  t.is(await socket.echo("open"), "open");
  t.not(await rig.worker(), worker);
  t.deepEqual(rig.warnings, []);
  if (process.platform === "linux") t.regex(readFileSync(join(rig.options.directory, "program.json"), "utf8"), /libssl/);
});

test("a replacement that does not run is not loaded, until it is repaired", async (t) => {
  const { rig, install, pass } = await openUpdatableRig(t);
  install("exit 127");
  t.is(await pass(REPEAT_MS), 0);
  t.is(await rig.get("a.test"), "web");
  t.is(rig.warnings.length, 1);
  t.regex(rig.warnings[0].message, /the updated HAProxy does not run/);
  install();
  t.is(await pass(REPEAT_MS), 1);
});

test("a replacement that rejects the configuration causes no reload loop, and the previous worker serves", async (t) => {
  const { rig, install, pass } = await openUpdatableRig(t);
  rig.options.trustedProxies = ["-m unknown"];
  install();
  t.is(await pass(REPEAT_MS), 1);
  t.is(await rig.get("a.test"), "web");
  rig.options.trustedProxies = [];
  t.is(await pass(2 * REPEAT_MS), 1);
  t.is(rig.warnings.length, 1);
});
