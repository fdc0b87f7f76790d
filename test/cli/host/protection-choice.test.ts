import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { missingProtection } from "../../../src/cli/diagnostics/host-abilities.ts";
import type { Host } from "../../../src/cli/host/host.ts";
import { protectionFor } from "../../../src/cli/host/network-step.ts";
import { isForDocumentation } from "../../../src/cli/host/private-address.ts";
import { chooseProtection } from "../../../src/cli/host/protection-choice.ts";
import { requireProtection } from "../../../src/cli/host/required-protection.ts";
import { encryptionFor } from "../../../src/cli/network/switches.ts";

const able = { isNewCluster: true, isAddressPublic: false, isolationObstacle: undefined, encryptionObstacle: undefined };
const unable = { ...able, isAddressPublic: true, isolationObstacle: "no nft", encryptionObstacle: "no wg" };

test("a new cluster is isolated, and encrypted if its address is public", (t) => {
  const onPrivate = chooseProtection({}, able, undefined);
  t.deepEqual(onPrivate.change, { isIsolated: true, isEncrypted: undefined });
  t.regex(onPrivate.notes.join("\n"), /--isolate-network off.\n.*because the address is not public/);
  t.deepEqual(chooseProtection({}, { ...able, isAddressPublic: true }, undefined).change, { isIsolated: true, isEncrypted: true });
});

test("the options override the defaults", (t) => {
  t.deepEqual(chooseProtection({ isolateNetwork: "off", encryptNetwork: "on" }, able, undefined).change, { isIsolated: false, isEncrypted: true });
  t.deepEqual(chooseProtection({ isolateNetwork: "off", encryptNetwork: "off" }, unable, undefined).notes, []);
});

test("setup refuses a public host without WireGuard, unless the internet does not route its address", (t) => {
  const { change } = chooseProtection({}, unable, undefined);
  t.throws(() => requireProtection(change, { encryptionObstacle: "no wg" }, "options"), { message: /encrypt the cluster network, because no wg/ });
  const onTestNetwork = { ...unable, isTestNetwork: true };
  t.deepEqual(chooseProtection({}, onTestNetwork, undefined).change, { isIsolated: true, isEncrypted: undefined });
  t.like(chooseProtection({ encryptNetwork: "on" }, onTestNetwork, undefined).change, { isEncrypted: true });
  t.deepEqual(["192.0.2.1", "2001:db8::1", "192.0.3.1", "2001:db80::1"].map(isForDocumentation), [true, true, false, false]);
});

test("network enable encrypts a new network whose leader has a public address", async (t) => {
  const choose = (requested, present, leader) => encryptionFor({ note: () => {} }, requested, present, `${leader}:6050`);
  t.true(await choose(undefined, undefined, "172.32.0.1"));
  t.is(await choose(false, undefined, "172.32.0.1"), undefined);
  t.is(await choose(undefined, { range: "10.208.0.0/12" }, "172.32.0.1"), undefined);
  t.is(await choose(undefined, undefined, "10.0.0.1"), undefined);
  t.true(await choose(true, undefined, "10.0.0.1"));
});

test("join lists the protections that a host cannot enforce", (t) => {
  t.regex(missingProtection(unable).join("\n"), /isolated cluster network, because no nft.*\n.*encrypted cluster network, because no wg/);
  t.deepEqual(missingProtection(able), []);
});

test("an existing cluster stays as it is, but an interrupted setup keeps its choice", (t) => {
  const existing = { ...able, isNewCluster: false, isAddressPublic: true };
  t.deepEqual(chooseProtection({}, existing, undefined), { change: undefined, notes: [] });
  const pending = { isIsolated: true, isEncrypted: true };
  t.deepEqual(chooseProtection({ encryptNetwork: "off" }, existing, pending).change, { isIsolated: true, isEncrypted: false });
  t.like(chooseProtection({}, able, { isIsolated: false }).change, { isIsolated: false });
});

test("a later setup repeats a failed choice only while it still has to enable the network", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-protection-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const record = { address: "10.0.0.1", daemons: ["master"], pendingProtection: { isIsolated: true } };
  const host = { record, paths: { record: join(directory, "host.json"), environment: join(directory, "environment") } } as unknown as Host;
  await writeFile(host.paths.record, JSON.stringify(record));
  t.like(await protectionFor(host, {}, false, "10.208.0.0/12"), { change: { isIsolated: true } });
  t.is((await protectionFor(host, {}, false, undefined)).change, undefined);
});
