import { appendFile, chmod, lstat, mkdir, mkdtemp, readdir, readFile, rm, statfs, writeFile } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import test from "ava";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import type { MesarchError } from "../../../src/util/base/errors.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { contentOf, endOf, FetchWorld } from "./fetch-world.ts";
import { Root } from "../../support/prerequisites.ts";
import { Downloads, missingProgram } from "../../support/hosts/host-programs.ts";

const never = new AbortController().signal;
/** `ZIP` contains the executable deep/run, and `ZIP_OUTSIDE` contains ../outside. */
const ZIP =
  "UEsDBBQAAAAAAAAAIQBXaMLiBgAAAAYAAAAIAAAAZGVlcC9ydW56aXBwZWRQSwECFAMUAAAAAAAAACEAV2jC4gYAAAAGAAAACAAAAAAAAAAAAAAA7YEAAAAAZGVlcC9ydW5QSwUGAAAAAAEAAQA2AAAALAAAAAAA";
const ZIP_OUTSIDE =
  "UEsDBBQAAAAAAEAilF2DFtyMAQAAAAEAAAAKAAAALi4vb3V0c2lkZXhQSwECFAMUAAAAAABAIpRdgxbcjAEAAAABAAAACgAAAAAAAAAAAAAAgAEAAAAALi4vb3V0c2lkZVBLBQYAAAAAAQABADgAAAApAAAAAAA=";

test.skipIf(Downloads.missing)("local files and responses without Content-Length are fetched with the requested name and mode", async (t) => {
  await using w = await FetchWorld.make();
  const path = await w.put("my file", "text");
  await w.put("tool", "#!/bin/sh");
  const sandbox = await w.fetch([
    { value: path },
    { value: `file://${path}`, outputFile: "a/b/c" },
    { value: w.server.url("tool?key=1") },
    // This is longer than a shell's input buffer.
    { value: w.server.url(`tool?${"x".repeat(20_000)}`), outputFile: "long" },
    { value: w.server.url("tool"), outputFile: "bin/tool", executable: true },
  ]);
  t.deepEqual(sandbox, {
    "my file": "text",
    "a/b/c": "text",
    "tool?key=1": "#!/bin/sh",
    tool: "-> tool?key=1",
    long: "#!/bin/sh",
    "bin/tool": "#!/bin/sh*",
  });
});

test("other URI schemes are read by the Hadoop client, as the task's user", async (t) => {
  const home = await mkdtemp(join(tmpdir(), "mesarch-hadoop-"));
  t.teardown(() => rm(home, { recursive: true }));
  await mkdir(join(home, "bin"));
  const client = '#!/bin/sh\n[ "${3#*/lost}" = "$3" ] || { echo "cat: $3: No such file or directory" >&2; exit 1; }\necho "$@ by $(id -un)"\n';
  await writeFile(join(home, "bin/hadoop"), client, { mode: 0o755 });
  await chmod(home, 0o755);
  await using w = await FetchWorld.make({ hadoopHome: home });
  const user = Root.missing ? userInfo().username : "nobody";
  const uris = [{ value: "hdfs://name/a/b c" }, { value: "s3a://bucket/d", cache: true, outputFile: "e" }];
  const found = { "b c": `fs -cat hdfs://name/a/b c by ${user}\n`, e: `fs -cat s3a://bucket/d by ${user}\n` };
  t.deepEqual(await w.fetch(uris, user), found);
  const lost = await t.throwsAsync<MesarchError>(w.fetch([{ value: "hdfs://name/lost" }]), { message: /No such file/ });
  t.regex(lost!.remedy!, /hadoop fs -cat/);
  const quoted = "s3a://bucket/lost?…: cat: s3a://bucket/lost?…: No such file or directory";
  await t.throwsAsync(w.fetch([{ value: "s3a://key:hunter2@bucket/lost?token=hunter2" }]), { message: quoted });
});

test("the error for a missing Hadoop client names the program and the option", async (t) => {
  await using w = await FetchWorld.make({ hadoopHome: "/nowhere" });
  const error = await t.throwsAsync<MesarchError>(w.fetch([{ value: "hdfs://name/a" }]), { message: /\/nowhere\/bin\/hadoop: .*not found/ });
  t.regex(error!.remedy!, /--hadoop-home/);
});

const Host = { missingRoot: Root.missing ?? Downloads.missing, missingSmallDisk: SmallDisk.missing ?? Downloads.missing };
const Archives = { missing: Downloads.missing ?? missingProgram("unzip", "bzip2", "xz", "zstd"), missingZip: missingProgram("unzip") };

test.skipIf(Archives.missing)("archives are unpacked and kept, unless extract is false", async (t) => {
  await using w = await FetchWorld.make();
  for (const form of ["tar", "tar.gz", "tgz", "tar.bz2", "tar.xz", "tar.zst"]) {
    const path = await w.pack(`some.${form}`, "mkdir bin; echo run > bin/run; chmod 755 bin/run; chmod 555 bin; ln -s bin/run link");
    const { [`some.${form}`]: kept, ...unpacked } = await w.fetch([{ value: path }]);
    t.truthy(kept);
    t.deepEqual(unpacked, { "bin/run": "run\n*", link: "-> bin/run" }, form);
    t.deepEqual(Object.keys(await w.fetch([{ value: path, extract: false }])), [`some.${form}`]);
  }
  const zip = await w.put("some.zip", Buffer.from(ZIP, "base64"));
  t.like(await w.fetch([{ value: zip }]), { "deep/run": "zipped*" });
  const gz = await w.put("text.gz", gzipSync("text"));
  t.like(await w.fetch([{ value: gz }]), { text: "text" });
  t.like(await w.fetch([{ value: gz, outputFile: "deep/other.gz" }]), { other: "text" });
  t.like(await w.fetch([{ value: w.server.url("text.gz?key=a/b") }]), { text: "text" });
  t.deepEqual(await w.fetch([{ value: gz, outputFile: "text" }]), { text: "text" });
});

test.skipIf(Downloads.missing)("an archive is unpacked whatever its URI, cache setting and output name", async (t) => {
  await using w = await FetchWorld.make();
  const path = await w.pack("my app.tar.gz", "mkdir app; echo text > app/file");
  await w.put("plain.tar.gz", await readFile(path));
  const queries = ["?sig=a", "?key=a/b.zip/c", `?token=${"a".repeat(600)}`, "#top", "?next=/"];
  const values = [...queries.map((query) => w.server.url(`plain.tar.gz${query}`)), `file://${w.file("my%20app.tar%2Egz")}`];
  for (const value of values) {
    for (const options of [{}, { cache: true }, { outputFile: "app" }, { outputFile: "download.bin", cache: true }]) {
      t.like(await w.fetch([{ value, ...options }]), { "app/file": "text\n" }, `${value} ${JSON.stringify(options)}`);
    }
  }
  await w.put("download", await readFile(path));
  for (const cache of [false, true]) {
    t.deepEqual(Object.keys(await w.fetch([{ value: w.server.url("download"), outputFile: "a.tgz", cache }])), ["a.tgz", "app/file"]);
  }
});

test.skipIf(Downloads.missing)("the link with the plain name does not replace the file of another URI", async (t) => {
  await using w = await FetchWorld.make();
  await w.put("tool", "remote");
  const uris = [{ value: await w.put("local", "local"), outputFile: "tool" }, { value: w.server.url("tool?v=2") }];
  for (const order of [uris, uris.toReversed()]) t.deepEqual(await w.fetch(order), { tool: "local", "tool?v=2": "remote" });
});

test.skipIf(Archives.missingZip)(
  "a fetch cannot escape the sandbox through '..', absolute paths, or links from the same or another URI",
  async (t) => {
    await using w = await FetchWorld.make();
    const outside = join(w.directory, "outside");
    await mkdir(outside);
    const victim = join(outside, "victim");
    await writeFile(victim, "unharmed");
    const link = await w.pack("link.tar", `ln -s ${outside} link`);
    const throughLink = await w.pack("through.tar", "mkdir link; echo harm > link/victim", "link/victim");
    const both = await w.pack("both.tar", `ln -s ${outside} link; mkdir x; echo harm > x/victim`, "--transform=s/^x/link/", "link", "x/victim");
    const linkToFile = await w.pack("file.tar", `ln -s ${victim} victim`);
    const text = await w.put("text", "harm");
    const dots = await w.pack("dots.tar", "echo harm > victim", "--transform=s,^,../../../outside/,", "victim");

    for (const [uris, message] of [
      [[{ value: dots }], /contains '\.\.'/],
      [[{ value: both }], /link\/victim: Cannot open/],
      [[{ value: link }, { value: throughLink }], /through\.tar: cp: cannot overwrite/],
      [[{ value: link }, { value: text, outputFile: "link/victim" }], /text: cp: cannot overwrite/],
    ] as const) {
      await t.throwsAsync(w.fetch([...uris]), { message });
    }
    // These paths are treated as relative, or the link is replaced.
    const absolute = await w.pack("absolute.tar", "echo harm > victim", `--transform=s,^,${outside}/,`, "victim");
    t.is((await w.fetch([{ value: absolute }]))[victim.slice(1)], "harm\n");
    t.is((await w.fetch([{ value: await w.put("dots.zip", Buffer.from(ZIP_OUTSIDE, "base64")) }]))["outside"], "x");
    t.is((await w.fetch([{ value: linkToFile }, { value: text, outputFile: "victim" }]))["victim"], "harm");
    t.deepEqual(await contentOf(outside), { victim: "unharmed" });
  },
);

test("a fetch fails if it makes a log file a symbolic link", async (t) => {
  await using w = await FetchWorld.make();
  const victim = await w.put("victim", "unharmed");
  await t.throwsAsync(w.fetch([{ value: await w.pack("log.tar", `ln -s ${victim} stdout`) }]), {
    message: "the fetched stdout is not a file",
  });
  t.is(await readFile(victim, "utf8"), "unharmed");
});

test.skipIf(Host.missingRoot)("a fetch runs with the permissions of the task's user, who owns the files", async (t) => {
  await using w = await FetchWorld.make();
  const order = w.order(
    [{ value: await w.pack("some.tar", "echo > file") }, { value: w.server.url("some.tar"), outputFile: "x/y", cache: true }],
    "nobody",
  );
  await w.fetcher.fetch(order, never);
  const { uid } = await lstat(order.sandbox);
  t.not(uid, 0);
  for (const name of await readdir(order.sandbox, { recursive: true })) t.is((await lstat(join(order.sandbox, name))).uid, uid, name);
  await writeFile(w.file("secret"), "", { mode: 0o600 });
  const error = await t.throwsAsync<MesarchError>(w.fetch([{ value: w.file("secret") }], "nobody"), { message: /secret: cat: .*Permission denied/ });
  t.regex(error!.remedy!, /task's user can read/);
});

test.skipIf(Downloads.missing)("a failure reports the redacted URI, the cause and a remedy, and leaves only the error in the sandbox", async (t) => {
  await using w = await FetchWorld.make({ hadoopHome: "/nowhere" });
  const order = w.order([{ value: await w.put("good", "text") }, { value: w.server.url("none?key=secret").replace("//", "//me:secret@") }]);
  const error = await t.throwsAsync<MesarchError>(w.fetcher.fetch(order, never));
  t.regex(error!.message, /^http:\/\/127\.0\.0\.1:\d+\/none\?…: curl: \(22\) .* 404/);
  t.regex(error!.remedy!, /curl -fL/);
  t.deepEqual(await contentOf(order.sandbox), { stderr: `Failed to fetch ${error!.message}\n` });
  const failing = async (value: string): Promise<string> => (await t.throwsAsync(w.fetch([{ value }])))!.message;
  t.regex(await failing(w.file("none")), /none: cat: .*No such file/);
  t.regex(await failing(w.directory), /is not a file/);
  t.regex(await failing("hdfs://host/file"), /^hdfs:\/\/host\/file: .*hadoop: .*not found/);
  await t.throwsAsync(w.fetch([{ value: w.file("good") }], "no-such-user"), { message: /user/ });
  t.regex(await failing(await w.put("bad.tar", "no archive")), /bad\.tar: tar: /);
});

test.skipIf(Downloads.missing)("a fetch from a server that stops sending times out", async (t) => {
  await using w = await FetchWorld.make({ stallMs: 1_000 });
  await t.throwsAsync(w.fetch([{ value: w.server.url("slow") }]), { message: /curl: \(28\)/ });
});

test.skipIf(Downloads.missing)("a fetch that makes no progress times out even if its tool reports no error", async (t) => {
  let isWaiting = false;
  // Once the client waits for the server, the checks run so often that it is not scheduled between them.
  const clock: Clock = { ...systemClock, after: (ms, act) => systemClock.after(isWaiting ? 0 : ms, act) };
  await using w = await FetchWorld.make({ clock });
  const fetching = w.fetch([{ value: w.server.url("slow") }]);
  const closed = w.server.slow.next().then((connection) => {
    isWaiting = true;
    return endOf(connection);
  });
  await t.throwsAsync(fetching, { message: /slow: the fetch has stalled/, code: "unavailable" });
  await closed;
});

test.skipIf(Host.missingSmallDisk)("a download is aborted before it fills the disk", async (t) => {
  await using disk = await SmallDisk.mount(8);
  await using w = await FetchWorld.make({ stallMs: 3_600_000 }, disk.directory);
  const aborted = t.throwsAsync(w.fetch([{ value: w.server.url("slow") }]), { message: /almost full/, code: "exhausted" });
  await w.server.slow.next();
  // Half of the reserve stays free, because curl may not have written its first bytes yet.
  const { bavail, bsize } = await statfs(disk.directory);
  await writeFile(join(disk.directory, "ballast"), Buffer.alloc(bavail * bsize - 40 * 1024));
  await aborted;
  await t.throwsAsync(w.fetch([{ value: w.server.url("slow") }]), { message: /almost full/ });
});

test.skipIf(Downloads.missing)("aborting a fetch closes its connection and empties the sandbox", async (t) => {
  await using w = await FetchWorld.make();
  const controller = new AbortController();
  const order = w.order([{ value: w.server.url("slow") }]);
  const fetching = w.fetcher.fetch(order, controller.signal);
  const connection = await w.server.slow.next();
  const closed = endOf(connection);
  controller.abort();
  await t.throwsAsync(fetching, { name: "AbortError" });
  await closed;
  t.deepEqual(await contentOf(order.sandbox), {});
});

test.skipIf(Downloads.missing)("a killed agent's partial fetch is discarded, and a complete fetch is not repeated", async (t) => {
  await using w = await FetchWorld.make();
  const order = w.order([{ value: w.server.url("file") }]);
  await w.put("file", "text");
  await mkdir(order.sandbox, { recursive: true });
  await writeFile(join(order.sandbox, "half"), "");
  await w.fetcher.fetch(order, never);
  t.deepEqual(await contentOf(order.sandbox), { file: "text" });
  await appendFile(join(order.sandbox, "file"), ", changed by its task");
  const next = await FetchWorld.open(w.directory);
  await next.fetch(order, never);
  t.deepEqual(await contentOf(order.sandbox), { file: "text, changed by its task" });
  t.deepEqual(w.server.requestLog, ["file"]);
});

test.skipIf(Downloads.missing)("a cached URI is downloaded once for concurrent fetches, and only the content of an archive is copied", async (t) => {
  await using w = await FetchWorld.make({ cacheBytes: 100_000 });
  await w.pack("some.tar", "echo text > file");
  const uris = [{ value: w.server.url("some.tar"), cache: true, outputFile: "other" }];
  const sandboxes = await Promise.all([1, 2, 3].map(() => w.fetch(uris)));
  t.deepEqual(
    [...sandboxes, await w.fetch(uris)],
    Array.from({ length: 4 }, () => ({ file: "text\n" })),
  );
  t.deepEqual(w.server.requestLog, ["some.tar"]);
});

test.skipIf(Downloads.missing)("the cache evicts the least recently used file, and does not keep a file that exceeds its size", async (t) => {
  await using w = await FetchWorld.make({ cacheBytes: 1_000 });
  for (const [name, size] of Object.entries({ a: 400, b: 400, c: 400, large: 2_000 })) await w.put(name, name.slice(0, 1).repeat(size));
  const fetch = async (name: string): Promise<void> => {
    const sandbox = await w.fetch([{ value: w.server.url(name), cache: true }]);
    t.is(sandbox[name], await readFile(w.file(name), "utf8"));
  };
  for (const name of ["a", "b", "a", "c", "large", "a", "c", "b", "large"]) await fetch(name);
  t.deepEqual(w.server.requestLog, ["a", "b", "c", "large", "b", "large"]);
  t.is((await readdir(join(w.directory, "fetched"))).length, 2);
});

test.skipIf(Downloads.missing)("a shared download continues after its first caller aborts, and a failed download is not cached", async (t) => {
  await using w = await FetchWorld.make();
  const uris = [{ value: w.server.url("slow"), cache: true }];
  const [first, second] = [new AbortController(), new AbortController()];
  const waiting = [first, second].map(({ signal }) => w.fetcher.fetch(w.order(uris), signal));
  const connection = await w.server.slow.next();
  const closed = endOf(connection);
  first.abort();
  await t.throwsAsync(waiting[0]!, { name: "AbortError" });
  connection.end(" and last");
  await waiting[1];
  await closed;
  t.is(w.server.requestLog.length, 1);
  await t.throwsAsync(w.fetch([{ value: w.server.url("late"), cache: true }]), { message: /404/ });
  await w.put("late", "text");
  t.deepEqual(await w.fetch([{ value: w.server.url("late"), cache: true }]), { late: "text" });
});

test.skipIf(Downloads.missing)("with the cache disabled, a cacheable URI is downloaded each time", async (t) => {
  await using w = await FetchWorld.make({ cacheBytes: 0 });
  await w.put("file", "text");
  for (let i = 0; i < 2; i++) t.deepEqual(await w.fetch([{ value: w.server.url("file"), cache: true }]), { file: "text" });
  t.is(w.server.requestLog.length, 2);
});
