/** Symbolic links in a project must not send other files of the user's machine. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { runCliWithEnv } from "../../support/cli-in-process.ts";

/** The project has `html/index`, and `private/key` is beside it. `links` has the target of each link. */
async function convert(t, keys: string, links: Record<string, string>) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-links-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const project = join(directory, "shop");
  for (const path of ["shop/html", "private"]) mkdirSync(join(directory, path), { recursive: true });
  writeFileSync(join(directory, "private/key"), "KEY=hunter2");
  writeFileSync(join(directory, "common.yaml"), "services: { base: { environment: { LEVEL: high } } }");
  writeFileSync(join(project, "html/index"), "hello");
  writeFileSync(join(project, "compose.yaml"), `services: { web: { image: a, ${keys} } }\nconfigs: { x: { file: x } }\nsecrets: { x: { file: x } }`);
  for (const [path, target] of Object.entries(links)) symlinkSync(target.replace("ROOT", directory), join(project, path));
  // The project itself may be reached through a link.
  symlinkSync("shop", join(directory, "current"));
  return runCliWithEnv({}, "service", "convert", "-o", "json", join(directory, "current/compose.yaml"));
}

const READ = "volumes: [./html:/www:ro]";
const ESCAPES: [keys: string, links: Record<string, string>][] = [
  [READ, { "html/a": "../../private/key" }],
  [READ, { "html/a": "ROOT/private" }],
  [READ, { "html/a": "b", "html/b": "../../private/key" }],
  [READ, { "html/a": "../compose.yaml" }],
  [READ, { "html/a": "../../private/missing" }],
  [READ, { "html/self": ".", "html/a": "self/../compose.yaml" }],
  ["volumes: [./html:/www]", { "html/a": "../../private/key" }],
  ["volumes: [./x/:/www:ro]", { x: "../private" }],
  ["volumes: [./x:/www]", { x: "../private" }],
  ["volumes: [./x/key:/key:ro]", { x: "../private" }],
  ...["configs: [x]", "secrets: [x]", "env_file: x", "label_file: x"].map((keys): [string, Record<string, string>] => [
    keys,
    { x: "../private/key" },
  ]),
];

test("a link that leaves a mounted directory or the project is refused", async (t) => {
  for (const [keys, links] of ESCAPES) {
    const { code, out, err } = await convert(t, keys, links);
    t.deepEqual([code, out], [4, ""], JSON.stringify([keys, links]));
    t.regex(err, /symbolic link/);
  }
});

test("links within a directory or the project are accepted, and so is a path that names its target", async (t) => {
  const appOf = async (keys: string, links: Record<string, string>) => JSON.parse((await convert(t, keys, links)).out).apps[0];
  // Only an image can carry a link.
  t.like((await appOf(READ, { "html/a": "index" })).container.volumes, [{ containerPath: "/www", image: "uploads.mesarch/current-html" }]);
  t.like((await appOf("volumes: [./x:/www:ro]", { x: "html" })).files, [{ path: "/www/index" }]);
  t.regex((await appOf(READ, { "html/self": ".", "html/later": "missing" })).container.volumes[0].image, /^uploads/);
  t.deepEqual((await appOf("env_file: ../private/key", {})).env, { KEY: "hunter2" });
  t.deepEqual((await appOf("extends: { file: x, service: base }", { x: "../common.yaml" })).env, { LEVEL: "high" });
});
