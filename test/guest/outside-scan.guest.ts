/** What another machine finds on a host of `mesarch setup`, with systemd and cgroup v2. Each test continues from the one before. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { assertOnlyDocumentedPorts, startListeners } from "../support/hosts/outside-scan/scan.ts";
import { Guest, TIMEOUT_MS } from "./guest.ts";
import { ADDRESS, IMAGE, PACKAGE, uploadPackages } from "./production.ts";

const { GUEST_IMAGE: image, GUEST_DIRECTORY: keptDirectory } = process.env;

let directory: string;
let guest: Guest;
let host, listeners;

test.before(async () => {
  directory = keptDirectory ?? (await mkdtemp(join(tmpdir(), "mesarch-guest-")));
  guest = await Guest.open(image, directory);
  await uploadPackages(guest);
  await guest.sh(`systemctl is-system-running --wait || :; dpkg -i ${PACKAGE}; mesarch setup --address ${ADDRESS}`);
  host = { address: ADDRESS, image: IMAGE, isSlow: true, timeoutMs: TIMEOUT_MS, sh: guest.sh.bind(guest), write: guest.write.bind(guest) };
  listeners = await startListeners(host);
});

test.after.always(async () => {
  if (keptDirectory !== undefined) return guest?.disconnect();
  await guest?.powerOff();
  await rm(directory, { recursive: true });
});

test("19.6 an outsider finds only the documented and the public ports, whatever a task's owner and network", async (t) => {
  t.is(await guest.sh("stat -f -c %T /sys/fs/cgroup"), "cgroup2fs");
  await assertOnlyDocumentedPorts(t, host, listeners);
});

test("19.6 the ports stay private while the agent is stopped, and after systemd has reloaded its units", async (t) => {
  await guest.sh("systemctl stop mesarch-agent; systemctl daemon-reload");
  await assertOnlyDocumentedPorts(t, host, listeners);
});
