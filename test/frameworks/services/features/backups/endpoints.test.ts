import test from "ava";
import { startApi } from "../../api/in-process.ts";

const SERVICE = {
  ...{ id: "db", cmd: "serve", role: "ads", container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } },
  durability: { backup: { repository: "s3:s3.example/bucket", secrets: { password: "key", accessKeyId: "key", secretAccessKey: "key" } } },
};

test("only a caller that may change a service can use its backups", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("PUT /mesarch/v1/secrets/key", "value", "ads");
  t.deepEqual((await succeed("PUT /mesarch/v1/services", SERVICE, "ads")).backups, ["/db"]);
  const allowed = ["POST /mesarch/v1/find-backups/db", "POST /mesarch/v1/restore-backup/db?index=0", "DELETE /mesarch/v1/restore-backup/db?index=0"];
  for (const route of [...allowed, "POST /mesarch/v1/backup/db?index=0"]) {
    t.is((await call(route, undefined, "bob")).code, "not_found", route);
    for (const principal of ["viewer", "operator"]) t.is((await call(route, undefined, principal)).code, "refused", route);
  }
  for (const principal of ["bob", "operator"]) t.is((await call("PUT /mesarch/v1/services-from-backup", SERVICE, principal)).code, "refused");
  t.is((await call(allowed[0], undefined, "ads")).state, "waiting");
  for (const route of allowed.slice(1)) await succeed(route, undefined, "ads");
  t.regex((await call("POST /mesarch/v1/backup/db?index=0", undefined, "ads")).message, /cannot be backed up now/);
  t.is((await call("POST /mesarch/v1/restore-backup/db?index=0&from=--help", undefined, "ads")).code, "invalid");
  await succeed("PUT /mesarch/v1/services-from-backup", { ...SERVICE, id: "second" }, "ads");
  t.like((await succeed("GET /mesarch/v1/services/second", undefined, "ads")).volumeBackups, [{ index: 0, activity: "restore" }]);
});
