import test from "ava";
import { checkLaunchable } from "../../../../src/frameworks/services/launch/launchable.ts";
import { app } from "../definitions.ts";

const VALUES = { large: Buffer.alloc(64 * 1024, "x"), small: Buffer.from("x"), binary: Buffer.from([0xff]) };
const check = (fields, stored) => checkLaunchable(app(fields), (source) => VALUES[source], stored && app(stored));
const docker = (key, value, more = {}) => ({ container: { type: "DOCKER", docker: { image: "app", parameters: [{ key, value }], ...more } } });
const uses = (source, length) => ({
  secrets: { s: { source } },
  env: Object.fromEntries(Array.from({ length }, (_, i) => [`V${i}`, { secret: "s" }])),
});

test("a service that no agent could launch is refused with the field and a remedy", (t) => {
  for (const [fields, message] of [
    [docker("gpus", "all"), /^\/web .*container.docker.parameters: .*gpus/],
    [docker("ulimit", "nofile"), /parameters: .*ulimit/],
    [docker("memory-swap", "8m"), /container: .*memory-swap/],
    [docker("sysctl", "net.core.somaxconn=1"), /shares its network/],
    [docker("publish", "80:80", { network: "BRIDGE", portMappings: [] }), /not among the allocated/],
    [{ container: { type: "MESOS", docker: { image: "App" } } }, /container.docker.image: .*uppercase/],
    [{ fetch: ["/a", "b.tgz"] }, /fetch\[1\]: .*relative path/],
    [{ fetch: ["https://example.com/"] }, /fetch\[0\]: .*file name/],
    [{ fetch: [{ uri: "/a", destPath: "../a" }] }, /fetch\[0\]: its destPath/],
    [{ container: { volumes: [{ containerPath: "stdout", persistent: { size: 1 } }] } }, /container.volumes: .*output/],
    [uses("large", 512), /secrets.*larger than/],
    [{ ...uses("large", 14), templates: [{ env: "T", text: "{{V0}}" }] }, /templates.*larger than/],
    [uses("small", 257), /256 secrets/],
    [uses("binary", 1), /'V0'.*UTF-8/],
  ]) {
    t.truthy(t.throws(() => check(fields), { code: "invalid", message }, String(message)).remedy);
  }
});

test("a service that some agent could launch is accepted", (t) => {
  const portMappings = [0, 65_535, 31_000, 0].map((hostPort, i) => ({ hostPort, containerPort: 80 + i }));
  for (const fields of [
    { user: "unknown", gpus: 8, fetch: ["/missing", "hdfs://store/a", { uri: "https://example.com/", destPath: "a/b" }] },
    { ...docker("device", "/dev/fuse"), cmd: undefined },
    docker("sysctl", "net.core.somaxconn=1", { network: "BRIDGE", portMappings }),
    { mem: 0, resourceLimits: { cpus: "unlimited" }, templates: [{ path: "a", text: "{{address db 0}} {{HOST}}" }] },
    uses("large", 14),
  ]) {
    t.notThrows(() => check(fields));
  }
});

test("a stored service that fetches a relative path can still be updated", (t) => {
  t.notThrows(() => check({ fetch: ["v2.tgz"] }, { fetch: ["v1.tgz"] }));
  t.throws(() => check({ fetch: ["v2.tgz"] }, { fetch: ["/v1.tgz"] }));
});
