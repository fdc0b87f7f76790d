import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { waitWhileClone } from "../../../src/cli/daemons/clone-guard.ts";
import { type HostPaths, hostPaths, isManaged } from "../../../src/cli/host/layout.ts";
import type { Io } from "../../../src/cli/io.ts";
import { eventually } from "../../support/time/eventually.ts";

const RECORD = JSON.stringify({
  role: "first",
  name: "h1",
  address: "198.51.100.77",
  isAddressGiven: false,
  daemons: ["master", "agent"],
  init: "none",
});

function emptyHost(t: ExecutionContext): HostPaths {
  const root = mkdtempSync(join(tmpdir(), "mesarch-clone-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  return hostPaths(root);
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
}

test("8.22 a master that waits on a clone reports readiness, so that systemd does not restart it", async (t) => {
  const paths = emptyHost(t);
  const socket = join(paths.root, "socket");
  write(paths.record, RECORD);
  write(workPaths(paths.state("agent")).duplicate, "refused\n");
  write(join(paths.root, "systemd-notify"), '#!/bin/sh\necho "$*" > "$NOTIFY_SOCKET"\n');
  const { PATH } = process.env;
  t.teardown(() => void Object.assign(process.env, { PATH }));
  Object.assign(process.env, { PATH: `${paths.root}:${PATH}`, NOTIFY_SOCKET: socket });

  const message = Promise.withResolvers<string>();
  const io = { stderr: { write: message.resolve } } as unknown as Io;
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const mayStart = waitWhileClone("master", paths.config("master"), io, stop.signal, paths);
  t.regex(await message.promise, /a clone of the master's host h1/);
  t.is(await eventually("readiness", () => readFileSync(socket, "utf8") || false), "--ready\n");
  stop.abort();
  t.false(await mayStart);
});

test("a manual setup with the usual configuration file is not taken for one of setup or join", (t) => {
  const paths = emptyHost(t);
  t.false(isManaged("agent", paths.config("agent"), paths));
  write(paths.record, RECORD);
  t.true(isManaged("agent", paths.config("agent"), paths));
});
