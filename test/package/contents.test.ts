import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import test, { type ExecutionContext } from "ava";
import { parse } from "yaml";
import { commitOf } from "../../scripts/build/commit.ts";
import { licenseNotices, runtimePackages } from "../../scripts/build/licenses.ts";
import { exampleConfig } from "../../scripts/package/example-config.ts";
import { writeArchive } from "../../scripts/package/image.ts";
import { LAST_RUNS_FILE } from "../../scripts/release/last-runs.ts";
import { compile } from "../../src/cli/config/compile.ts";
import { kebab } from "../../src/cli/config/declare.ts";
import { readConfigFile } from "../../src/cli/config/file.ts";
import { daemonOptions } from "../../src/cli/config/owners.ts";
import { DAEMONS, unitFile } from "../../src/cli/daemons/systemd-units.ts";
import { runCli } from "../../src/cli/program.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";

const root = join(import.meta.dirname, "../..");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

function scratch(t: ExecutionContext): string {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-contents-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return directory;
}

for (const daemon of DAEMONS) {
  test(`the unit's command accepts the ${daemon} example, which is secured`, async (t) => {
    const file = join(scratch(t), "example.yaml");
    writeFileSync(file, exampleConfig(daemon));
    const [, command] = /^ExecStart=\/usr\/bin\/mesarch (.*) \/etc\/mesarch\/\w+\.yaml$/m.exec(unitFile(daemon));
    const io = memoryIo({});
    t.is(await runCli([...command.split(" "), file, "--show-config"], io), 0, io.err());
    t.regex(io.out(), /^(require-security = true|identity = \/var\/lib\/)/m);
  });

  test(`the ${daemon} example has every option, and enabling its lines changes no value`, async (t) => {
    const read = async (text: string) => {
      const path = join(scratch(t), "example.yaml");
      writeFileSync(path, text);
      return readConfigFile(path);
    };
    const [shipped, enabled] = [await read(exampleConfig(daemon)), await read(exampleConfig(daemon).replaceAll(/^#(?=[a-z])/gm, ""))];
    const options = daemonOptions[daemon];
    t.deepEqual(Object.keys(enabled.values).sort(), Object.keys(options).map(kebab).sort());
    t.deepEqual(compile(options, { file: enabled }).values, compile(options, { file: shipped }).values);
  });
}

test("the licence notices cover the dependencies and the UI's libraries, and no development tool is shipped", (t) => {
  const folders = runtimePackages(root);
  const notices = licenseNotices(root, folders);
  for (const [name, version] of Object.entries(manifest.dependencies)) t.true(notices.includes(`\n${name} ${version}: `), name);
  t.false(folders.includes("node_modules/ava"));
  t.regex(readFileSync(join(root, "dist/src/ui-licenses.txt"), "utf8"), /^preact [\d.]+: MIT\n=+\n\n[^]*Permission is hereby granted/m);
});

test("a build records its commit, from a checkout or from git archive", (t) => {
  const [checkout, exported] = [scratch(t), scratch(t)];
  const env = { PATH: process.env["PATH"], GIT_CONFIG_NOSYSTEM: "1" };
  const sh = (script: string): string => execFileSync("sh", ["-ec", script], { cwd: checkout, env, encoding: "utf8" }).trim();
  mkdirSync(join(checkout, "scripts/build"), { recursive: true });
  cpSync(join(root, "scripts/build/.gitattributes"), join(checkout, "scripts/build/.gitattributes"));
  writeFileSync(join(checkout, "scripts/build/archived-commit.txt"), "$Format:%H$\n");
  t.is(commitOf(checkout), undefined);
  const commit = sh("git init -q -b main; git add .; git -c user.name=a -c user.email=a@example.com commit -qm a; git rev-parse HEAD").slice(0, 8);
  t.is(commitOf(checkout), commit);
  sh(`mkdir scripts/release; touch ${LAST_RUNS_FILE}; git add .`);
  t.is(commitOf(checkout), commit, "the search's own file leaves its packages clean");
  sh(`git archive HEAD | tar -x -C ${exported}; echo >> scripts/build/.gitattributes`);
  t.deepEqual([commitOf(exported), commitOf(checkout)], [commit, `${commit}.dirty`]);
});

test("the image archive links its blobs by digest, and has the tag that the compose file uses", async (t) => {
  const directory = scratch(t);
  const [layer, archive] = [join(directory, "layer"), join(directory, "image.tar")];
  writeFileSync(layer, "layer");
  await writeArchive([layer], { version: `${manifest.version}+1a2b3c4d`, time: 0 }, join(directory, "layout"), archive);
  const member = (path: string): Buffer => execFileSync("tar", ["-xOf", archive, path]);
  const blob = ({ digest, size }): Buffer => {
    const bytes = member(`blobs/${digest.replace(":", "/")}`);
    t.deepEqual([`sha256:${hash("sha256", bytes)}`, bytes.length], [digest, size]);
    return bytes;
  };
  const { config, layers } = JSON.parse(String(blob(JSON.parse(String(member("index.json"))).manifests[0])));
  t.is(String(gunzipSync(blob(layers[0]))), "layer");
  t.deepEqual(JSON.parse(String(blob(config))).rootfs.diff_ids, [`sha256:${hash("sha256", "layer")}`]);
  const { services } = parse(readFileSync(join(root, "examples/compose.yaml"), "utf8"), { merge: true });
  t.deepEqual(JSON.parse(String(member("manifest.json")))[0].RepoTags, [...new Set(Object.values(services).map(({ image }) => image))]);
});
