/** Shared volumes and local directories, also across edits of a deployed project. */
import test from "ava";
import { inheritImageVolumes, withImageVolumes } from "../../../src/frameworks/services/definitions/image-volumes.ts";
import { checkLaunchable } from "../../../src/frameworks/services/launch/launchable.ts";
import { parametersOf, translate } from "./project.ts";

type Translated = ReturnType<typeof translate>;

/** Each service is a list of mounts, optionally followed by further keys. */
function apply(services: Record<string, string>, earlier?: Pick<Translated, "apps">, files: object = {}, options: object = {}): Translated {
  const lines = Object.entries(services).map(([name, keys]) => `  ${name}: { image: a, volumes: ${keys} }\n`);
  const volumes = "volumes: { a:, b: { x-mesarch: { size: 2g } }, c:, own: { x-mesarch: { perInstance: true } } }";
  return translate(
    { "compose.yaml": `services:\n${lines.join("")}${volumes}`, ...files },
    { deployed: Object.values(earlier?.apps ?? {}), ...options },
  );
}

const sourcesOf = (app): string[] => app.container.volumes.flatMap(({ sharedPath, hostPath }) => sharedPath ?? hostPath ?? []);
const sizesOf = (app): string[] => app.container.volumes.flatMap((each) => (each.persistent ? `${each.containerPath} ${each.persistent.size}` : []));
const SHARING = { web: "[a:/a, b:/b]", cdn: "[a:/files:ro]" };

test("services that share a volume become guests of a holder with all their volumes", (t) => {
  const { apps, notes } = apply({ ...SHARING, db: "[c:/c]" });
  t.like(apps, { web: { volumesFrom: "/shop/volumes" }, cdn: { volumesFrom: "/shop/volumes" }, db: { volumesFrom: undefined } });
  t.deepEqual(sourcesOf(apps.web), ["volumes/volume-a/data", "volumes/volume-b/data"]);
  t.deepEqual(apps.cdn.container.volumes, [{ containerPath: "/files", sharedPath: "volumes/volume-a/data", mode: "RO" }]);
  t.deepEqual([sizesOf(apps.volumes), apps.volumes.ports, sizesOf(apps.db)], [["volumes 3072"], [], ["volume-c 1024"]]);
  t.notThrows(() => checkLaunchable(apps.volumes, () => new Uint8Array()));
  t.regex(notes.join("\n"), /^web, cdn: runs on the host of shop\/volumes/m);
});

test("a guest that writes stops first, unless update_config has another order", (t) => {
  const { apps } = apply({ ...SHARING, next: "[a:/a], deploy: { update_config: { order: start-first } }" });
  t.deepEqual(
    [apps.web, apps.cdn, apps.next].map((app) => app.upgradeStrategy.maximumOverCapacity),
    [0, 1, 1],
  );
});

test("replicas, steps and volumes_from share too, and unconnected groups have separate holders", (t) => {
  const { apps } = apply({
    web: "[a:/a], scale: 2",
    seed: "[b:/b], deploy: { mode: replicated-job }",
    app: "[/code]",
    proxy: "[], volumes_from: [app:ro]",
  });
  const holders = [apps.web, apps.seed, apps.app, apps.proxy].map(({ volumesFrom }) => volumesFrom);
  t.deepEqual(holders, ["/shop/volumes", "/shop/volumes-seed", "/shop/volumes-app", "/shop/volumes-app"]);
  t.like(apps.proxy.container.volumes, [{ containerPath: "/code", sharedPath: sourcesOf(apps.app)[0], mode: "RO" }]);
});

test("the holder gets the durability and the choice of hosts of its guests", (t) => {
  const web = "[a:/a], x-mesarch: { durability: { copies: 1 } }, deploy: { placement: { constraints: [node.labels.disk == ssd] } }";
  const { apps } = apply({ ...SHARING, web });
  t.like(apps, { web: { durability: undefined }, volumes: { durability: { copies: 1 }, constraints: [{ field: "disk", value: "ssd" }] } });
  t.throws(() => apply({ web, cdn: "[a:/a], x-mesarch: { durability: { copies: 0 } }" }), { message: /differs from services.web/ });
});

test("a holder keeps the durability of a service in another profile, and apply warns if the file drops that service", (t) => {
  const extra = "[a:/a], x-mesarch: { durability: { copies: 1 } }";
  const first = apply({ ...SHARING, extra });
  t.notRegex(apply({ ...SHARING, extra }, first).warnings.join(), /no copy/);
  t.deepEqual(apply({ ...SHARING, extra: `${extra}, profiles: [off]` }, first).apps.volumes, first.apps.volumes);
  t.regex(apply(SHARING, first).warnings.join(), /shop\/volumes will have no copy and no backups/);
});

test("holders and paths stay the same across edits", (t) => {
  const first = apply({ ...SHARING, x: "[c:/c], scale: 2" });
  const edits = [
    { ...SHARING, x: "[c:/c], scale: 2" },
    { x: "[c:/c], scale: 2", cdn: SHARING.cdn, web: "[b:/b, a:/a]" },
    { x: "[c:/c]", web: SHARING.web },
    { x: "[c:/c]", web: "[b:/b]", cdn: "[a:/a], profiles: [off]" },
    { x: "[c:/c]", renamed: SHARING.web },
  ];
  for (const services of edits) {
    const { apps } = apply(services, first);
    t.deepEqual([apps.volumes, apps["volumes-x"]], [first.apps.volumes, first.apps["volumes-x"]]);
    t.deepEqual([apps.x.volumesFrom, (apps.web ?? apps.renamed).volumesFrom], ["/shop/volumes-x", "/shop/volumes"]);
  }
});

test("data that no service mounts any more is named, and is found again later", (t) => {
  const without = apply({ web: "[a:/a]" }, apply(SHARING));
  t.regex(without.warnings.join(), /shop\/volumes keeps the data of b,/);
  t.like(apply({ other: "[b:/b]" }, without).apps.other, { volumesFrom: "/shop/volumes" });
  t.regex(apply({ web: "[]" }, without).warnings.join(), /shop\/volumes has the data of volumes that no active service mounts/);
});

test("a deployed service stays the holder of its volume when another begins to share it", (t) => {
  const first = apply({ web: "[a:/a]" });
  const { apps, notes } = apply({ web: "[a:/a]", cdn: "[a:/a]" }, first);
  t.deepEqual([Object.keys(apps), apps.web], [["web", "cdn"], first.apps.web]);
  t.deepEqual([apps.cdn.volumesFrom, sourcesOf(apps.cdn)], ["/shop/web", ["volume-a/data"]]);
  t.regex(notes.join(), /cdn: runs on the host of shop\/web.*restarts with it/);
  const more = { web: "[a:/a]", cdn: "[a:/a, b:/b]" };
  const grown = apply(more, { apps });
  t.deepEqual([sizesOf(grown.apps.web), sourcesOf(grown.apps.cdn)], [["volume-a 3072"], ["volume-a/data", "volume-a/volume-b/data"]]);
  t.deepEqual(apply(more, grown).apps, grown.apps);
});

test("a guest finds the data that the framework keeps for its holder's image", (t) => {
  const db = withImageVolumes(apply({ db: "[]" }).apps.db, ["/var/db"]);
  const { apps } = apply({ db: "[a:/var/db, c:/c]", dump: "[a:/a, c:/c]" }, { apps: { db } });
  t.deepEqual(sourcesOf(apps.dump).sort(), sourcesOf(inheritImageVolumes(apps.db, db)).sort());
});

test("a guest whose image keeps data in the holder stays its guest", (t) => {
  const { apps } = apply(SHARING);
  const deployed = { apps: { ...apps, cdn: withImageVolumes(apps.cdn, ["/cache"], { holderVolume: "volumes" }) } };
  for (const cdn of ["[]", "[c:/c]"]) t.is(apply({ ...SHARING, cdn }, deployed).apps.cdn.volumesFrom, "/shop/volumes");
  t.is(apply({ ...SHARING, cdn: "[], x-mesarch: { imageVolumes: false }" }, deployed).apps.cdn.volumesFrom, undefined);
  const hiding = { ...SHARING, cdn: "[c:/cache]" };
  t.throws(() => apply(hiding, deployed), { message: /would hide the data that the service has kept at \/cache.*--start-empty/ });
  t.deepEqual(sourcesOf(apply(hiding, deployed, {}, { newVolumes: "empty" }).apps.cdn), ["volumes/volume-c/data"]);
});

test("a checkout that lacks a copied path does not replace the deployed files with empty ones", (t) => {
  const files = { "app.conf": "x", "site/index": "x", "large/a": "x".repeat(60_000) };
  for (const web of ["[./app.conf:/app.conf]", "[./site:/www:ro]", "[./large:/www:ro]"]) {
    t.throws(() => apply({ web }, apply({ web }, undefined, files)), { message: /does not exist here, but the deployed service has a copy/ });
    const empty = apply({ web });
    t.deepEqual(apply({ web }, empty).apps, empty.apps);
  }
});

test("an edit for which data would have to move is refused", (t) => {
  const separate = apply({ web: "[a:/a]", db: "[b:/b]" });
  const refusals = [
    [{ web: "[a:/a, b:/b]", db: "[b:/b]" }, /shop\/web has the volume a, and shop\/db has the volume b.*service remove/],
    [{ web: "[a:/a], scale: 2" }, /must remain a service with one replica/],
    [{ x: "[c:/c, own:/own]", y: "[c:/c]" }, /perInstance/],
  ];
  for (const [services, message] of refusals) t.throws(() => apply(services, separate), { code: "invalid", message });
  t.throws(() => apply({ ...SHARING, volumes: "[]" }, apply(SHARING)), { message: /Rename the service volumes/ });
});

test("a writable local directory becomes a volume that starts with its content", (t) => {
  const { apps, localImages, notes } = apply({ web: "[./conf/:/conf, ./missing:/data]" }, undefined, { "conf/a": "1" });
  const [volume, conf, data] = apps.web.container.volumes;
  t.like([volume, conf, data], [{ persistent: { size: 2048 } }, { hostPath: "local/project/conf", mode: "RW" }, { fillFrom: undefined }]);
  t.deepEqual([...localImages], [[conf.fillFrom, { kind: "directory", path: "conf/" }]]);
  t.notRegex(parametersOf(apps.web).join(), /copy_image/);
  t.regex(notes.join(), /\.\/conf becomes a volume of 1024 MiB.*a copy of its content.*\.\/missing becomes.*starts empty/);
});

test("a later apply sends the local content again, and keeps the volumes", (t) => {
  const services = { web: "[./conf:/conf, ./data:/data]" };
  const first = apply(services, undefined, { "conf/a": "1" });
  t.deepEqual(apply(services, first, { "conf/a": "1" }).warnings, []);
  const { apps, localImages } = apply(services, first, { "conf/a": "2", "data/db": "x" });
  t.deepEqual([apps.web.labels, sourcesOf(apps.web), localImages.size], [first.apps.web.labels, sourcesOf(first.apps.web), 2]);
  const missing = apply(services, first);
  t.deepEqual([missing.apps, missing.localImages.size], [first.apps, 0]);
  const readOnly = apply({ web: "[./conf:/conf:ro]" }, first, { "conf/a": "2" });
  t.like(readOnly.apps.web.files, [{ path: "/conf/a", text: "2" }]);
  t.deepEqual(sizesOf(readOnly.apps.web), sizesOf(first.apps.web));
});

test("the image of a directory does not change the name of a built one", (t) => {
  const files = { "compose.yaml": "services: { shop: { build: ., volumes: [.:/app] } }", Dockerfile: "FROM a" };
  const { apps } = translate(files);
  t.deepEqual(translate(files, { deployed: [apps.shop] }).apps, apps);
});

test("a deployed service gets a further local directory in the volume that it has", (t) => {
  const { apps } = apply({ web: "[a:/a, ./data:/data]" }, apply({ web: "[a:/a]" }));
  t.deepEqual([sizesOf(apps.web), sourcesOf(apps.web)], [["volume-a 2048"], ["volume-a/local/project/data", "volume-a/data"]]);
});

test("nested local directories are shared, also with a service that only reads them", (t) => {
  const { apps } = apply({ app: "[.:/app, /app/node_modules]", cdn: "[./static:/www:ro]", other: "[../up:/up, ./x/../../up/b:/b]" }, undefined, {
    "static/a": "1",
  });
  t.deepEqual(sourcesOf(apps.app), ["volumes/anonymous/app/%2Fapp%2Fnode_modules", "volumes/local/project"]);
  t.deepEqual([sourcesOf(apps.cdn), sourcesOf(apps.other)], [["volumes/local/project/static"], ["local/up-1/up", "local/up-1/up/b"]]);
});

test("a nested path that cannot be shared gets a warning", (t) => {
  t.regex(apply({ app: "[..:/app]", db: "[./db:/db]" }).warnings.join(), /db.volumes\[0\]: is a separate volume, so \.\. does not show/);
});

test("a size that no host could provide can be lowered", (t) => {
  const sized = (size: string) => ({ web: `[{ type: bind, source: ./data, target: /data, x-mesarch: { size: ${size} } }], scale: 2` });
  t.deepEqual(sizesOf(apply(sized("2g"), apply(sized("2000g"))).apps.volumes), ["volumes 2048"]);
});

test("a path in the home directory is the same volume for every user", (t) => {
  const of = (HOME: string) =>
    translate("services: { web: { image: a, volumes: ['~/x:/x', '${DATA:-./data}:/data'] } }", { environment: { HOME } }).apps;
  t.deepEqual(sourcesOf(of("/home/a").web), ["local/project/data", "local/home/x"]);
  t.deepEqual(of("/home/a"), of("/Users/b"));
});

test("a writable file is kept in a volume, unless it is text", (t) => {
  const mounts = "[./acme.json:/acme.json, ./app.db:/app.db, ./new.db:/new.db, ./app.conf:/app.conf]";
  const first = apply({ web: mounts }, undefined, { "acme.json": "", "app.db": Uint8Array.of(0), "app.conf": "x" });
  t.deepEqual(
    Array.from(first.localImages.values(), ({ path }) => path),
    ["acme.json", "app.db", "/dev/null"],
  );
  t.like(first.apps.web.files, [{ path: "/app.conf" }]);
  const [, directory, file] = first.apps.web.container.volumes;
  t.like(file, { containerPath: "/acme.json", hostPath: `${directory.hostPath}/file`, mode: "RW" });
  t.deepEqual(apply({ web: mounts }, first, { "acme.json": "{}", "app.conf": "x" }).apps, first.apps);
});

test("read-only files that a definition cannot carry are mounted from an image", (t) => {
  const many = Object.fromEntries(Array.from({ length: 65 }, (_, index) => [`site/${index}`, "x"]));
  const { apps, localImages } = apply({ web: "[./big:/big:ro, ./site:/www:ro]" }, undefined, { ...many, big: "x".repeat(60_000) });
  const [big, site] = localImages.keys();
  t.like(apps.web.container.volumes, [
    { containerPath: "/big", image: big, imagePath: "/file" },
    { containerPath: "/www", image: site },
  ]);
  t.deepEqual([apps.web.files, parametersOf(apps.web).filter((each) => !each.startsWith("annotation="))], [undefined, []]);
});

test("a file without imageVolumes gives no consent to delete the data of a service that runs without them", (t) => {
  const replicas = apply({ db: "[], scale: 2" });
  const choices = [apply({ db: "[]" }), apply({ db: "[]" }, replicas), apply({ db: "[], x-mesarch: { imageVolumes: true }" }, replicas)];
  t.deepEqual(
    choices.map(({ chosenImageVolumes }) => chosenImageVolumes),
    [[], [], ["/shop/db"]],
  );
});

test("two volumes with one name are refused, because Docker would share their data", (t) => {
  const file = (second: string): string => `
services: { a: { image: a, volumes: ["one:/data", "one:/again"] }, b: { image: b, volumes: ["two:/data"] } }
volumes: { one: { name: uploads }, two: { name: ${second} } }`;
  t.throws(() => translate(file("uploads")), { message: /volumes.two.name: is also the name of one/ });
  t.notThrows(() => translate(file("cache")));
});
