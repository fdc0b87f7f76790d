import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { missingProtection } from "../../../src/cli/diagnostics/host-abilities.ts";
import type { Host } from "../../../src/cli/host/host.ts";
import { protectionFor } from "../../../src/cli/host/network-step.ts";
import { chooseProtection } from "../../../src/cli/host/protection-choice.ts";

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

test("a public host without WireGuard encrypts only on request, and is told what to install", (t) => {
  const { change, notes } = chooseProtection({}, unable, undefined);
  t.deepEqual(change, { isIsolated: true, isEncrypted: undefined });
  t.regex(notes[1], /^warning: .*no wg.*apt install wireguard-tools.*mesarch network encrypt$/s);
  t.like(chooseProtection({ encryptNetwork: "on" }, unable, undefined).change, { isEncrypted: true });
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
