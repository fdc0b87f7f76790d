import test from "ava";
import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { HostPaths } from "../../../src/agent/util/host-paths.ts";
import { Fuse, hungShare } from "../../support/hosts/hung-share.ts";

/** A clock whose timeouts expire when the test calls `expire`. */
function manualClock() {
  const timers = new Set<() => void>();
  const after = (_: number, act: () => void) => {
    timers.add(act);
    return () => void timers.delete(act);
  };
  return { after, now: () => 0, wall: () => 0, expire: () => [...timers].forEach((act) => act()) };
}

const turn = () => new Promise(setImmediate);

test("8.18 paths that respond pass the check, whether or not they exist", async (t) => {
  await t.notThrowsAsync(new HostPaths().check([tmpdir(), "/no/such/path", "/etc/passwd/below", "/a b/'$(c)'", "relative", "/two\nlines"]));
});

test.skipIf(Fuse.missing)("8.18 checks of a share that hangs time out, and occupy no thread", async (t) => {
  const share = await hungShare(t);
  const clock = manualClock();
  const paths = new HostPaths(30_000, clock);
  const checks = Array.from({ length: 8 }, (_, at) => paths.check([`${share}/missing/${at}`]).catch((error) => error));
  await new HostPaths().check([tmpdir()]);
  t.true((await stat(tmpdir())).isDirectory());
  clock.expire();
  for (const [at, error] of (await Promise.all(checks)).entries()) {
    t.like(error, { code: "refused", message: `the host path "${share}/missing/${at}" did not respond within 30 s` });
  }
});

test.skipIf(Fuse.missing)("8.18 a kill ends the check of a share that hangs", async (t) => {
  const kill = new AbortController();
  const check = new HostPaths().check([await hungShare(t)], kill.signal);
  kill.abort(new Error("killed"));
  await t.throwsAsync(check, { message: "killed" });
});

test("8.18 calls on a path that hangs occupy one thread, and other paths stay usable", async (t) => {
  const clock = manualClock();
  const paths = new HostPaths(30_000, clock);
  const response = Promise.withResolvers<void>();
  let calls = 0;
  const hang = () => ((calls += 1), response.promise);
  const waiting = Array.from({ length: 8 }, () => paths.use("/share", hang).catch((error) => error.message));
  t.is(await paths.use("/other", async () => "used"), "used");
  clock.expire();
  t.deepEqual(new Set(await Promise.all(waiting)), new Set(['the host path "/share" did not respond within 30 s']));
  await t.throwsAsync(paths.use("/share", hang), { code: "refused" });
  response.resolve();
  await turn();
  t.is(calls, 1, "calls that have timed out are not made later");
  t.is(await paths.use("/share", async () => "used"), "used");
});

test("8.18 however many paths hang, they occupy two threads", async (t) => {
  const clock = manualClock();
  const paths = new HostPaths(30_000, clock);
  const response = Promise.withResolvers<void>();
  let calls = 0;
  const waiting = ["/a", "/b", "/c", "/d"].map((path) => paths.use(path, () => ((calls += 1), response.promise)).catch((error) => error.code));
  await turn();
  clock.expire();
  t.deepEqual(await Promise.all(waiting), ["refused", "refused", "refused", "refused"]);
  t.is(calls, 2);
  await t.throwsAsync(
    paths.use("/e", async () => {}),
    { message: /"\/e" cannot be used while other paths of this host hang/ },
  );
  response.resolve();
  await turn();
  t.is(await paths.use("/e", async () => "used"), "used");
});
