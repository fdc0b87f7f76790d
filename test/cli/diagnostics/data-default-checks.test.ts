import test from "ava";
import { examineDataDefaults } from "../../../src/cli/diagnostics/data-default-checks.ts";
import { FEATURES_HEADER } from "../../../src/security/api-connection.ts";
import { DATABASE, HomeCluster, LOGGER, mounting } from "../../frameworks/services/machine/homes/home-cluster.ts";

const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 8 } }] } };

function examine(views: readonly object[], features: string = "hostPaths") {
  return examineDataDefaults({ call: async () => ({ headers: { [FEATURES_HEADER]: features }, body: JSON.parse(JSON.stringify(views)) }) });
}

function viewsOf(definitions: Record<string, object>): object[] {
  const cluster = new HomeCluster();
  for (const [id, fields] of Object.entries(definitions)) cluster.deploy({ id, ...fields });
  return Object.keys(definitions).map((id) => cluster.service(`/${id}`));
}

test("doctor names the services whose data the next release treats differently, and no others", async (t) => {
  const views = viewsOf({
    uploads: LOGGER,
    replicas: { ...DATABASE, instances: 2 },
    migrates: { ...VOLUME, releaseStep: "exit 0" },
    db: DATABASE,
    logs: mounting("/srv/logs:/var/log/app"),
    share: mounting("/nfs/files:/files"),
    chosen: { ...LOGGER, hostPathPolicy: "replace" },
    stateless: { releaseStep: "exit 0" },
  });
  views.push({ ...views.at(-1), id: "/cache", notices: [{ code: "image_volume" }] });
  const findings = await examine(views);
  t.deepEqual(
    findings.map(({ message }) => message.split("This affects ")[1]),
    ["/uploads, /replicas", "/cache", "/migrates"],
  );
  t.deepEqual(await examine(views, "hostPaths,safeDefaults"), []);
});

test("services that cannot be read are not reported as unaffected", async (t) => {
  t.like(await examineDataDefaults({ call: () => Promise.reject(new Error("no answer")) }), [{ status: "skipped" }]);
});
