import test from "ava";
import { chainIds, chooseManifest, type Document, hostPlatform, readConfigFile, readDocument } from "../../../src/agent/images/manifest.ts";

const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;
const bytes = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
const mediaType = "application/vnd.oci.image.layer.v1.tar+gzip";

function index(...platforms: readonly (readonly [architecture: string, variant?: string, os?: string])[]): Extract<Document, { kind: "index" }> {
  const manifests = platforms.map(([architecture, variant, os = "linux"], at) => ({
    mediaType: "",
    digest: digest(String(at)),
    size: 1,
    platform: { os, architecture, variant },
  }));
  return readDocument(bytes({ manifests })) as Extract<Document, { kind: "index" }>;
}

test("the manifest for this host's platform is chosen, in its most basic variant", (t) => {
  const at = (host: string, ...platforms: Parameters<typeof index>): string => chooseManifest(index(...platforms), hostPlatform(host)).digest[7]!;
  t.is(at("x64", ["arm64"], ["amd64", undefined, "windows"], ["amd64"]), "2");
  t.is(at("x64", ["amd64", "v3"], ["amd64"]), "1");
  t.is(at("arm64", ["arm", "v7"], ["arm64", "v8"]), "1");
  t.is(at("arm", ["arm", "v5"], ["arm", "v7"]), "1");
  t.throws(() => at("x64", ["arm64"], ["unknown", undefined, "unknown"], ["arm", "v7"]), {
    code: "invalid",
    message: "it is not built for linux/amd64; available platforms: linux/arm64, linux/arm",
  });
  t.is(
    chooseManifest(
      readDocument(bytes({ manifests: [{ digest: digest("a"), size: 1 }] })) as Extract<Document, { kind: "index" }>,
      hostPlatform("x64"),
    ).digest,
    digest("a"),
  );
});

test("an entry for this host's platform is preferred to an entry without a platform", (t) => {
  const platform = { os: "linux", architecture: "arm64", variant: "v8" };
  const manifests = [
    { digest: digest("a"), size: 1 },
    { digest: digest("b"), size: 1, platform },
  ];
  t.is(chooseManifest(readDocument(bytes({ manifests })) as Extract<Document, { kind: "index" }>, hostPlatform("arm64")).digest, digest("b"));
});

test("a chain ID depends on the layer and on all layers below it", (t) => {
  const [a, b, c] = [digest("a"), digest("b"), digest("c")];
  const [first, second, third] = chainIds([a, b, c]);
  t.is(first, a);
  t.deepEqual(chainIds([a, b]), [first, second]);
  t.not(chainIds([b, a])[1], second);
  t.regex(third!, /^sha256:[0-9a-f]{64}$/);
  t.deepEqual(chainIds([]), []);
});

test("the configuration of an image may leave out everything but its layers", (t) => {
  const nothing = { entrypoint: [], command: [], environment: [], workingDirectory: "", user: "" };
  t.deepEqual(readConfigFile(bytes({ rootfs: { diff_ids: [digest("a")] }, config: { Cmd: null } })), {
    architecture: "",
    diffIds: [digest("a")],
    image: nothing,
  });
});

test("an entry point of one empty string is cleared, as in Docker", (t) => {
  const entrypoint = (...argv: string[]): readonly string[] =>
    readConfigFile(bytes({ rootfs: { diff_ids: [] }, config: { Entrypoint: argv, Cmd: ["serve"] } })).image.entrypoint;
  t.deepEqual(entrypoint(""), []);
  t.deepEqual(entrypoint("tool", ""), ["tool", ""]);
});

for (const [what, document, message] of [
  ["invalid JSON", "<html>", /it is not JSON/],
  ["null", "null", /a required field is missing/],
  ["an old manifest", '{"schemaVersion": 1, "fsLayers": []}', /neither an image manifest nor an image index/],
  [
    "a chart",
    JSON.stringify({
      config: { digest: digest("a"), size: 1 },
      layers: [{ mediaType: "application/vnd.cncf.helm.chart", digest: digest("a"), size: 1 }],
    }),
    /contains media type application\/vnd.cncf/,
  ],
  ["a path for a digest", JSON.stringify({ config: { digest: "sha256:../../x", size: 1 }, layers: [] }), /no digest or size/],
  ["a negative size", JSON.stringify({ config: { digest: digest("a"), size: -1 }, layers: [] }), /no digest or size/],
] as const) {
  test(`${what} is rejected as image metadata`, (t) => t.throws(() => readDocument(Buffer.from(document)), { code: "invalid", message }));
}

test("the layer media types of OCI and Docker are accepted, compressed or not", (t) => {
  for (const type of [
    mediaType,
    "application/vnd.oci.image.layer.v1.tar+zstd",
    "application/vnd.docker.image.rootfs.diff.tar.gzip",
    "application/vnd.oci.image.layer.v1.tar",
  ]) {
    t.notThrows(() => readDocument(bytes({ config: { digest: digest("a"), size: 1 }, layers: [{ mediaType: type, digest: digest("b"), size: 1 }] })));
  }
});
