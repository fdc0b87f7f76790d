/** The data of a project stays with it through renames, removals and profiles, and is not taken for that of another project. */
import test from "ava";
import { withImageVolumes } from "../../../src/frameworks/services/definitions/image-volumes.ts";
import { hasSameStorage } from "../../../src/frameworks/services/machine/volumes/storage-changes.ts";
import { translate } from "./project.ts";

const DB = "image: postgres:16, volumes: [data:/data]";
const VOLUMES = "data:, own: { x-mesarch: { perInstance: true } }";

function apply(services: Record<string, string>, earlier: object = {}, options: object = {}, volumes: string = VOLUMES) {
  const lines = Object.entries(services).map(([name, keys]) => `  ${name}: { ${keys} }\n`);
  return translate(`services:\n${lines.join("")}volumes: { ${volumes} }`, { deployed: Object.values(earlier), ...options });
}

const sourcesOf = (app): string[] => app.container.volumes.flatMap(({ sharedPath, hostPath }) => sharedPath ?? hostPath ?? []);

test("a renamed service mounts its data from the old one, which stops before it starts", (t) => {
  for (const db of [DB, "image: postgres:16, volumes: [./data:/data]"]) {
    const first = apply({ db }).apps;
    const { apps, notes } = apply({ store: db.replace(":16", ":17") }, first);
    t.like(apps, { store: { volumesFrom: "/shop/db", dependencies: ["/shop/db"] }, db: { container: { docker: undefined } } });
    t.deepEqual(sourcesOf(apps.store), sourcesOf(first.db));
    t.true(hasSameStorage(first.db, apps.db));
    t.regex(notes.join("\n"), /store: continues with the data of shop\/db/);
    t.deepEqual(apply({ store: db.replace(":16", ":17") }, apps).apps, apps);
    t.throws(() => apply({ db }, apps), { message: /shop\/store uses this data now.*--prune/ });
    t.deepEqual(apply({ db }, apps, { prunes: true }).apps, first);
  }
});

test("a rename keeps the copy, and the guests of the old service", (t) => {
  const db = `${DB}, x-mesarch: { durability: { copies: 1 } }`;
  const dump = "image: dump, volumes: [data:/data]";
  const { apps } = apply({ store: db, dump }, apply({ db, dump }, apply({ db }).apps).apps);
  t.like(apps, { db: { durability: { copies: 1 }, container: { docker: undefined } }, dump: { volumesFrom: "/shop/db" } });
});

test("a service with another image takes over a volume only with --prune", (t) => {
  const first = apply({ db: DB }).apps;
  const [services, named] = [{ dump: "image: dump, volumes: [data:/data]" }, { projectName: "shop" }];
  t.throws(() => apply(services, first, named), { message: /data is in shop\/db.*list that service too.*--prune.*--start-empty/ });
  t.is(apply(services, first, { ...named, prunes: true }).apps.dump.volumesFrom, "/shop/db");
});

test("a rename that would leave data behind is refused", (t) => {
  const message = /data is in shop\/db, and cannot follow.*Keep the name db.*--start-empty/;
  const own = "image: postgres, volumes: [own:/data], scale: 2";
  t.throws(() => apply({ store: own }, apply({ db: own }).apps), { message });
  t.throws(() => apply({ store: DB }, [withImageVolumes(apply({ db: DB }).apps.db, ["/var/db"])]), { message });
});

test("a service that an earlier release gave a second volume of the same name keeps that", (t) => {
  for (const db of [DB, "image: postgres, volumes: [./data:/data]"]) {
    const [old, renamed] = [apply({ db }).apps, apply({ store: db }).apps];
    t.deepEqual(apply({ store: db }, { ...old, ...renamed }).apps, renamed);
    t.deepEqual(apply({ db }, { ...old, ...renamed }).apps, old);
  }
});

test("a removed project gets the layout that its kept volumes have", (t) => {
  const services = { db: DB, dump: "image: dump, volumes: [data:/data]" };
  const { apps } = apply(services, apply({ db: DB }).apps);
  t.notDeepEqual(apply(services).apps, apps);
  t.deepEqual(apply(services, {}, { kept: [apps.db] }).apps, apps);
  const shared = apply(services).apps;
  t.like(apply({ db: DB }, {}, { kept: [shared.volumes] }).apps, { db: { volumesFrom: "/shop/volumes" }, volumes: shared.volumes });
  t.is(apply({ store: DB }, {}, { kept: [apps.db] }).apps.store.volumesFrom, "/shop/db");
  t.deepEqual(Object.keys(apply({ web: "image: web" }, {}, { kept: [apps.db] }).apps), ["web"]);
});

test("--prune spares the deployed services of other profiles, and their holder", (t) => {
  const off = `${DB}, profiles: [off]`;
  const first = apply({ web: "image: web", old: "image: old", db: off, dump: off }, {}, { profiles: ["off"] }).apps;
  const { spared, warnings } = apply({ web: "image: web", db: off, dump: off, never: off }, first);
  t.deepEqual(spared.toSorted(), ["/shop/db", "/shop/dump", "/shop/volumes"]);
  t.notRegex(warnings.join(), /--prune/);
});

test("a file that only shares its directory's name with a project needs --project-name", (t) => {
  const orders = apply({ orders: "image: orders", db: DB }).apps;
  const message = /only the name of the directory.*--project-name/;
  const maria = "image: mariadb, volumes: [data:/data]";
  for (const wiki of [{ db: maria }, { maria }]) {
    t.throws(() => apply({ wiki: "image: wiki", ...wiki }, orders, { prunes: true }), { message });
    t.throws(() => apply({ wiki: "image: wiki", ...wiki }, {}, { kept: [orders.db] }), { message });
  }
  for (const options of [{ projectName: "shop" }, { environment: { COMPOSE_PROJECT_NAME: "shop" } }])
    t.notThrows(() => apply({ db: maria }, orders, options));
});

test("another checkout of a project may omit a service, or change an image", (t) => {
  const orders = apply({ orders: "image: orders", db: DB }).apps;
  const edits = [
    { db: "image: docker.io/library/postgres:17, volumes: [data:/data]" },
    { orders: "image: orders", db: "image: postgis/postgis, volumes: [data:/data]" },
    { orders: "image: orders, profiles: [off]", db: "image: postgis/postgis, volumes: [data:/data]" },
    { web: "image: web", db: DB },
  ];
  for (const services of edits) t.is(apply(services, orders).apps.db.id, "/shop/db");
});

test("an external volume that the project lacks needs --start-empty, or --from-backup and a backup", (t) => {
  const external = (db: string, earlier = {}, options = {}) => apply({ db }, earlier, options, "data: { external: true }").apps;
  const message = /would start empty.*--from-backup.*--start-empty/;
  t.throws(() => external(DB), { message });
  t.throws(() => external(DB, {}, { newVolumes: "backup" }), { message });
  const first = external(DB, {}, { newVolumes: "empty" });
  t.deepEqual([external(DB, first), external(DB, {}, { kept: [first.db] })], [first, first]);
  const backup = "backup: { repository: s3:s3.example/bucket, secrets: { password: a, accessKeyId: a, secretAccessKey: a } }";
  t.truthy(external(`${DB}, x-mesarch: { durability: { ${backup} } }`, {}, { newVolumes: "backup" }).db.durability.backup);
});
