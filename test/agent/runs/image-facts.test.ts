import test from "ava";
import { readConfigFile } from "../../../src/agent/images/manifest.ts";
import { imageFactsOf, localPathsOf } from "../../../src/agent/runs/image-facts.ts";
import { ContainerInfo_Type, TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

function factsOf(config: object, { overrides, volumes = [], parameters = [] } = {}) {
  const { image } = readConfigFile(Buffer.from(JSON.stringify({ config, rootfs: {} })));
  const labels = overrides === undefined ? [] : [{ key: "mesarch.image_health_check", value: overrides }];
  const container = { type: ContainerInfo_Type.DOCKER, volumes, docker: { image: "a", parameters } };
  return imageFactsOf(TaskInfo.fromPartial({ container, labels: { labels } }), image);
}

test("only the outermost volumes without a mount are reported", (t) => {
  const Volumes = Object.fromEntries(["/", "data/", "/data/sub", "/database", "/own/sub", "/tmp", "/host"].map((path) => [path, {}]));
  const parameters = ["tmpfs=/tmp", "volume=/srv:/host", "volume=/cache"].map((text) => ({ key: text.split("=")[0], value: text.split("=")[1] }));
  const facts = factsOf({ Volumes, ExposedPorts: { "80/tcp": {}, 81: {}, "53/udp": {} } }, { volumes: [{ containerPath: "/own/" }], parameters });
  t.deepEqual(facts.volumes, ["/cache", "/data", "/database"]);
  t.deepEqual(facts.ports.toSorted(), [80, 81]);
});

test("a volume inside another mount is reported if an annotation names it, or the mount directly around it", (t) => {
  const Volumes = { "/app": {}, "/app/modules": {}, "/app/modules/deep": {}, "/app/db/rows": {}, "/old/rows": {} };
  const volumes = ["/app", "/app/db", "/old"].map((containerPath) => ({ containerPath }));
  const nested = ["/app", "/old/cache"].map((path) => ({ key: "annotation", value: `mesarch.nested_volumes=${path}` }));
  const facts = factsOf({ Volumes }, { volumes, parameters: [...nested, { key: "volume", value: "/old/cache" }] });
  t.deepEqual([facts.volumes, facts.leftOutEdits], [["/app/modules", "/old/cache"], []]);
});

test("an image's health check is used on request, and each override replaces one setting", (t) => {
  const Healthcheck = { Test: ["CMD-SHELL", "ok"], Interval: 7e9, Timeout: 2e9, StartPeriod: 600e9, StartInterval: 3e9, Retries: 9 };
  t.is(factsOf({ Healthcheck }).healthCheck, undefined);
  t.deepEqual(factsOf({ Healthcheck }, { overrides: '{"retries":2,"intervalSeconds":0,"timeoutSeconds":"x"}' }).healthCheck, {
    command: { value: "ok" },
    ...{ delaySeconds: 3, gracePeriodSeconds: 600, intervalSeconds: 7, timeoutSeconds: 2, maxConsecutiveFailures: 2 },
  });
  t.deepEqual(factsOf({ Healthcheck, Shell: ["bash", "-c"] }, { overrides: "{}" }).healthCheck.command.arguments, ["bash", "-c", "ok"]);
  for (const other of [{ Test: ["NONE"] }, { Test: 5 }, "text", null])
    t.is(factsOf({ Healthcheck: other }, { overrides: "{}" }).healthCheck, undefined);
});

test("only writable local paths are reported, and those at, above or below a volume come first", async (t) => {
  const { image } = readConfigFile(Buffer.from(JSON.stringify({ config: { Volumes: { "/var/db/": {} } }, rootfs: {} })));
  const atVolume = ["/at/", "/file", "/nfs", "/socket", "/etc/localtime"].map((source) => `${source}:/var/db`);
  const values = ["/logs:/var/dblog", ...atVolume, "/above:/var", "/below:/var/db/rows", "/read:/var/db:ro"];
  const docker = { image: "a", parameters: values.map((value) => ({ key: "volume", value })) };
  const kinds = { "/file": "file", "/nfs": "network", "/socket": "special" };
  const host = { hostPathKinds: async (paths) => new Map(paths.map((path) => [path, kinds[path] ?? "directory"])) };
  const task = TaskInfo.fromPartial({ container: { type: ContainerInfo_Type.DOCKER, docker } });
  const paths = await localPathsOf(task, image, host, new AbortController().signal);
  t.deepEqual(
    paths?.map(({ path, isVolume }) => `${path} ${isVolume}`),
    ["/at true", "/above true", "/below true", "/logs false", "/file false"],
  );
});
