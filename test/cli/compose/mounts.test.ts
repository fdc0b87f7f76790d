/** Nested mounts, the owners and modes of local files, and edits to writable local paths. */
import test from "ava";
import { localEditLines, noteLocalEdits, refuseUnsentEdits } from "../../../src/cli/services/local-edits.ts";
import { ApiClient } from "../../../src/sdk/delegation/api-client.ts";
import { parseFillUpdates } from "../../../src/core/model/containers/local-mounts.ts";
import { parametersOf, translate } from "./project.ts";

const FILES = { "src/main.js": "main", "src/node_modules/own.js": "own" };

function apply(keys: string, options = {}, files: object = FILES, top: string = "") {
  return translate({ "compose.yaml": `services: { web: { image: a, ${keys} } }\nvolumes: { data: }\n${top}`, ...files }, options);
}

const annotationsOf = (app, name: string): string[] => parametersOf(app).flatMap((each) => each.split(`annotation=mesarch.${name}=`)[1] ?? []);

/** The definition that release 0.4.0 has stored for the same file. */
function released(app) {
  const parameters = app.container.docker.parameters.filter(({ value }) => !/^mesarch\.(?:nested_volumes|mount_access|fill_updates)/.test(value));
  return { ...app, container: { ...app.container, docker: { ...app.container.docker, parameters } } };
}

test("an anonymous volume is shown inside any other mount, in any order, and the local files below it are not uploaded", (t) => {
  for (const outer of ["./src:/app", "./src:/app:ro", "data:/app", "/srv:/app", "{ type: tmpfs, target: /app }"]) {
    const { apps } = apply(`volumes: [${outer}, /app/node_modules]`);
    t.true(annotationsOf(apps.web, "nested_volumes").includes("/app/node_modules"), outer);
    t.is(annotationsOf(apps.web, "nested_volumes").includes("/app"), !outer.startsWith("data"), outer);
    t.deepEqual(apply(`volumes: [/app/node_modules, ${outer}]`, { deployed: [apps.web] }).apps, apps);
  }
  t.like([...apply("volumes: [./src:/app, /app/node_modules]").localImages.values()], [{ hidden: ["node_modules"] }]);
  t.like(apply("volumes: [./src:/app:ro, data:/app/node_modules]").apps.web.files, { length: 1, 0: { path: "/app/main.js" } });
});

test("a service of release 0.4.0 keeps the data that it has in an outer mount", (t) => {
  const keys = "volumes: [./src:/app, /app/cache]";
  const { apps } = apply(keys, { deployed: [released(apply(keys).apps.web)] });
  t.like(apps.web.container.volumes.at(-1), { containerPath: "/app/cache", hostPath: "local/project/src/cache" });
  t.deepEqual([annotationsOf(apps.web, "nested_volumes"), annotationsOf(apps.web, "copy_image")], [[], ["/app/cache"]]);
  t.deepEqual(apply(keys, { deployed: [apps.web] }).apps, apps);
  const onHost = "volumes: [/srv:/app, /app/cache]";
  const deployed = released(apply(onHost).apps.web);
  t.deepEqual(apply(onHost, { deployed: [deployed] }).apps.web, deployed);
  t.regex(apply(onHost, { deployed: [deployed] }).warnings.join(), /stays part of the mount at \/app/);
});

test("a directory of release 0.4.0 stays as it is until it is edited, or opened to all users", (t) => {
  const keys = "volumes: [./src:/app]";
  const deployed = [released(apply(keys).apps.web)];
  t.deepEqual(apply(keys, { deployed }).apps.web, deployed[0]);
  for (const { apps } of [apply(keys, { deployed }, { "src/main.js": "new" }), apply(keys, { deployed, stats: { src: { mode: 0o777 } } })]) {
    t.is(annotationsOf(apps.web, "fill_updates").length, 1);
  }
});

test("copies have the owners and modes of the local files, and private ones are secrets", (t) => {
  const files = { "conf/key": "hunter2", "conf/sub/run": "x", token: "swordfish" };
  const stats = {
    conf: { mode: 0o2750, uid: 1, gid: 2 },
    "conf/key": { mode: 0o600, uid: 3, gid: 4 },
    "conf/sub/run": { mode: 0o4755, uid: 0, gid: 0 },
    token: { mode: 0o400, uid: 5, gid: 5 },
  };
  const keys = "volumes: [./conf:/conf:ro], configs: [token], secrets: [token, { source: token, target: other, uid: '7' }]";
  const { apps, secrets, warnings } = apply(keys, { stats }, files, "configs: &files { token: { file: token } }\nsecrets: *files");
  t.deepEqual(
    apps.web.files.map(({ path, mode, uid, secret }) => `${path} ${mode} ${uid} ${secrets.get(secret)}`),
    [
      "/conf/key 600 3 hunter2",
      "/conf/sub/run 755 0 undefined",
      "/token 400 5 swordfish",
      "/run/secrets/token 400 5 swordfish",
      "/run/secrets/other 444 7 swordfish",
    ],
  );
  t.notRegex(JSON.stringify(apps), /hunter2|swordfish/);
  t.deepEqual(annotationsOf(apps.web, "mount_access"), ["2750:1:2:/conf", "755:::/conf/sub"]);
  t.regex(warnings.join(), /conf\/sub\/run loses its set-user-ID/);
});

test("the files of a directory that only its owner may read are secrets", (t) => {
  const { apps, secrets } = apply("volumes: [./keys:/keys:ro]", { stats: { keys: { mode: 0o700 } } }, { "keys/sub/key": "hunter2" });
  t.is(String(secrets.get(apps.web.files[0].secret)), "hunter2");
  t.notRegex(JSON.stringify(apps), /hunter2/);
});

test("a deployed directory that is large or unreadable is not uploaded again", (t) => {
  const keys = "volumes: [./src:/app]";
  const deployed = [apply(keys).apps.web];
  const large = { deployed, stats: { "src/main.js": { size: 2 ** 30 } } };
  t.like(apply(keys, large), { localImages: { size: 0 }, writablePaths: [{ name: "./src", unsentReason: "it has more than 512 MiB" }] });
  const earlier = apply(keys, { ...large, deployed: deployed.map(released) });
  t.regex(localEditLines({ ...earlier, paths: [], flags: {} }, []).at(-1), /more than 512 MiB\. An earlier release has filled/);
  t.regex(apply(keys, { deployed: deployed.map(released) }).notes.join(), /seems unchanged, but its modes/);
  t.like([...apply(keys, { ...large, overwrite: ["src"] }).localImages.values()], [{ overwrites: true }]);
  const unreadable = apply(keys, { deployed, stats: { "src/main.js": { isReadable: false } } });
  t.deepEqual([unreadable.apps.web, unreadable.localImages.size], [deployed[0], 0]);
  t.regex(unreadable.notes.join(), /edits to \.\/src are not sent: src\/main.js cannot be read/);
  t.throws(() => apply(keys, { overwrite: ["./other"] }), { message: /--overwrite \.\/other names no writable local path/ });
});

test("each --overwrite gets a later time, which an apply without it keeps", (t) => {
  const keys = "volumes: [./src:/app]";
  const after = (app, overwrite?) => apply(keys, { deployed: [app], overwrite }).apps.web;
  const timeOf = (app) => parseFillUpdates(annotationsOf(app, "fill_updates")[0]).overwriteAtMs;
  const startedAt = Date.now();
  const first = after(apply(keys).apps.web, ["./src"]);
  t.true(timeOf(first) >= startedAt);
  t.deepEqual(after(first), first);
  t.true(timeOf(after(first, ["./src"])) > timeOf(first));
});

test("a mount of an image is refused with a remedy", (t) => {
  for (const type of ["image", "volume"]) {
    const keys = `volumes: [{ type: ${type}, source: data, target: /data, image: { subpath: a } }]`;
    t.throws(() => apply(keys), { message: /is not supported\. Add those files .* COPY --from/ });
  }
});

test("apply ends with the edits that were left out and their command, or says what needs an upgrade", (t) => {
  const keys = "volumes: [./src:/app]";
  const { group, writablePaths, apps } = apply(keys, { deployed: [apply(keys).apps.web] });
  const project = { group, writablePaths, paths: ["my shop.yaml"], flags: { var: ["A=$b"], publish: true, dryRun: true } };
  const linesFor = (leftOutEdits) => localEditLines(project, [{ id: "/shop/web", app: apps.web, counts: { updated: 1 }, leftOutEdits }]);
  t.deepEqual(linesFor([]), []);
  const [edits, command] = linesFor([{ target: "/app", names: ["main.js"], count: 3 }]);
  t.regex(edits, /left out: \.\/src\/main.js and 2 more$/);
  t.is(command.split("run: ")[1], "mesarch service apply 'my shop.yaml' --publish --var 'A=$b' --overwrite ./src");
  const [uncertain, ...others] = linesFor([{ target: "/app", names: ["db.sqlite3"], count: 1, includesWrites: true }]);
  t.regex(uncertain, /db\.sqlite3.*If no file that differs is data, replace them all with --overwrite \.\/src$/);
  t.deepEqual(others, []);
  t.regex(linesFor(undefined)[0], /earlier release.*Upgrade all hosts/);
});

test("apply fails after its rollout if a started instance lacks edits, unless it has --no-require-edits", async (t) => {
  const keys = "volumes: [./src:/app]";
  const edited = apply(keys, { deployed: [apply(keys).apps.web] });
  const { call } = ApiClient.prototype;
  t.teardown(() => (ApiClient.prototype.call = call));
  const finish = (updated, leftOutEdits, flags = {}) => {
    ApiClient.prototype.call = async () => ({ body: [{ id: "/shop/web", app: edited.apps.web, counts: { updated }, leftOutEdits }] });
    return noteLocalEdits({ bearer: "token", config: {}, io: { env: {} }, note() {} }, { ...edited, paths: [], flags }, true);
  };
  const leftOut = [{ target: "/app", names: ["main.js"], count: 1 }];
  await t.throwsAsync(finish(1, leftOut), { code: "conflict", message: /not all local edits/ });
  await t.notThrowsAsync(finish(1, leftOut, { requireEdits: false }));
  await t.notThrowsAsync(finish(1, []));
  await t.notThrowsAsync(finish(0, undefined), "a suspended service gets its edits later");
});

test("a path of the project that is written as an absolute path, or as a volume's device, gets the relative path as its remedy", (t) => {
  t.regex(apply(`volumes: ["${process.cwd()}/src:/app"]`).warnings.join(), /write \.\/src instead/);
  t.regex(apply("volumes: [/srv/elsewhere:/app]").warnings.join(), /Use a named volume for data/);
  const bound = (device: string): string => `services: { web: { image: a, volumes: [conf:/etc/a] } }
volumes: { conf: { driver_opts: { type: none, o: bind, device: ${device} } } }`;
  const refusalOf = (device: string): string => t.throws(() => translate(bound(device))).message;
  t.regex(refusalOf("./src"), /write \.\/src in place of this name/);
  t.regex(refusalOf("/mnt/conf"), /Mount the storage on the agents/);
});

test("apply is refused if one file keeps a directory from being sent, unless it has --no-require-edits", (t) => {
  const keys = "volumes: [./src:/app]";
  const deployed = [apply(keys).apps.web];
  const unreadable = apply(keys, { deployed, stats: { "src/main.js": { isReadable: false } } });
  for (const project of [unreadable, apply(keys, { deployed }, { ...FILES, "src/.wh.x": "" })]) {
    const notes = [];
    const client = { note: (line) => notes.push(line) };
    refuseUnsentEdits(client, { ...project, paths: [], flags: { requireEdits: false } });
    t.throws(() => refuseUnsentEdits(client, { ...project, paths: [], flags: {} }), { code: "conflict", message: /\.\/src would be left out/ });
    t.regex(notes.join("\n"), /^warning: any edits to \.\/src were left out: src\/\S+ cannot be [^\n]*$/);
  }
});
