/**
 * `docker-compose config` interpolates and merges a project, and prints it in the long syntax. Translating that output must give the same
 * definitions as translating the project. MESARCH_TEST_COMPOSE_FILES is a glob of further Compose files to compare.
 */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import test from "ava";
import { translateCompose } from "../../src/cli/compose/translate.ts";
import { readLocal, statLocal } from "../../src/cli/services/local-files.ts";
import { composeFilesOf } from "../cli/compose/project.ts";
import { ENVIRONMENT, SAMPLES } from "../cli/compose/samples.ts";
import { missingUnless } from "../support/prerequisites.ts";

const PROGRAM = join(import.meta.dirname, "../../.tools/docker-compose/bin/docker-compose");
const DockerCompose = { missing: missingUnless(existsSync(PROGRAM), "docker-compose in .tools") };
/** Docker Compose sorts the keys of mappings, from which these lists are made. */
const UNORDERED = ["apps", "parameters", "aliases", "dependencies"];

function definitionsOf(files) {
  const environment = new Map(Object.entries(ENVIRONMENT));
  const { group } = translateCompose({
    files,
    envFiles: [],
    environment,
    read: readLocal,
    stat: statLocal,
    projectName: "shop",
    profiles: [],
    publishes: true,
  });
  const sorted = (list) => list.sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
  return JSON.parse(JSON.stringify(group), (key, value) => (UNORDERED.includes(key) ? sorted(value) : value));
}

function compare(t, paths: string[]): void {
  const [path] = paths;
  const own = definitionsOf(paths.map((each) => ({ path: each, content: readFileSync(each) })));
  const args = ["--project-name=shop", ...paths.map((each) => `--file=${each}`), "config", "--format=json"];
  const output = execFileSync(PROGRAM, args, { env: ENVIRONMENT, encoding: "utf8", stdio: "pipe" });
  // It makes local paths absolute, which would mean the agent's host.
  const content = Buffer.from(output.replaceAll(`"source": "${dirname(path)}`, '"source": ".'));
  t.deepEqual(own, definitionsOf([{ path, content }]));
}

for (const [title, { files }] of Object.entries(SAMPLES)) {
  test.skipIf(DockerCompose.missing)(`Docker Compose agrees on ${title}`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), "mesarch-compose-"));
    t.teardown(() => rmSync(directory, { recursive: true }));
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      writeFileSync(join(directory, name), text);
    }
    const paths = composeFilesOf(files).map((name) => join(directory, name));
    compare(t, paths);
  });
}

for (const path of globSync(process.env["MESARCH_TEST_COMPOSE_FILES"] ?? [])) {
  test.skipIf(DockerCompose.missing)(`Docker Compose agrees on ${path}`, (t) => compare(t, [resolve(path)]));
}
