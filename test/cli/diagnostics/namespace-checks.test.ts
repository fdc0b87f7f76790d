import test from "ava";
import { compile } from "../../../src/cli/config/compile.ts";
import { masterOptions } from "../../../src/cli/config/master-options.ts";
import { mesosFlags } from "../../../src/cli/config/mesos-flags.ts";
import { checkTelemetryNamespace } from "../../../src/cli/diagnostics/namespace-checks.ts";

const EXPORT = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector.example:4318" };

function findingsOf(status, env) {
  const flags = mesosFlags(compile(masterOptions, {}).values, env).map(({ name, value }) => [name, value]);
  return checkTelemetryNamespace({ clusterId: "c1", ...status }, [{ kind: "master", name: "a", flags: Object.fromEntries(flags) }]);
}

test("doctor gives an older cluster that exports telemetry the setting with its id, as a hint", (t) => {
  const [{ status, remedy }] = findingsOf({}, EXPORT);
  t.is(status, "ok");
  t.regex(remedy, /add service\.namespace=c1 to OTEL_RESOURCE_ATTRIBUTES in \/etc\/mesarch\/environment/);
});

test("a new cluster, one that has the setting, and one without a collector get no hint", (t) => {
  t.deepEqual(findingsOf({ telemetryNamespace: "c1" }, EXPORT), []);
  t.deepEqual(findingsOf({}, { ...EXPORT, OTEL_RESOURCE_ATTRIBUTES: "host.name=a,service.namespace=prod" }), []);
  t.deepEqual(findingsOf({}, {}), []);
});
