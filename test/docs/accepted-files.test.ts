/** `apply` accepts every definition, job and Compose file of the examples and the manual, and the output of `convert`. */
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { jobsOfFile } from "../../src/cli/cron/job-files.ts";
import { DocumentError, documentOf, plainValueOf } from "../../src/frameworks/common/documents/document.ts";
import { parseDocument } from "../../src/frameworks/common/documents/parse.ts";
import { APP_FIELDS } from "../../src/frameworks/services/definitions/fields.ts";
import { readDefinitions } from "../../src/frameworks/services/definitions/read-definitions.ts";
import { runCliWithEnv } from "../support/cli-in-process.ts";

const ROOT = join(import.meta.dirname, "../..");
const filesOf = (...patterns: string[]): string[] => globSync(patterns, { cwd: ROOT }).map((path) => join(ROOT, path));

const blocks = filesOf("README.md", "docs/**/*.md", "examples/**/*.md").flatMap((path) =>
  Array.from(readFileSync(path, "utf8").matchAll(/^ *```(?:yaml|json)\n([^]*?)```/gm), ([, text]) => ({
    where: `${path}:\n${text}`,
    text,
    json: plainValueOf(parseDocument(text, ["!reset", "!override"])),
  })),
);

/** The manual often shows only some fields, so a fragment may lack others that they need. */
function mistakeIn(json: object): string | undefined {
  try {
    readDefinitions(documentOf({ id: "web", ...(!("args" in json) && { cmd: "serve" }), ...json }), { isStrict: true });
  } catch (error) {
    if (!(error instanceof DocumentError) || error.problem.isMistake) return error.message;
  }
  return undefined;
}

test("apply accepts the manual's definitions, and the fields of its fragments", (t) => {
  // The body of a notification also begins with an id.
  const definitions = blocks.filter(({ json }) => APP_FIELDS.includes(Object.keys(json)[0]) && !("services" in json) && !("event" in json));
  t.true(definitions.length >= 25, String(definitions.length));
  for (const { where, json } of definitions) {
    if ("id" in json) t.notThrows(() => readDefinitions(documentOf(json), { isStrict: true }), where);
    else t.is(mistakeIn(json), undefined, where);
  }
});

test("apply accepts the fields in x-mesarch of the manual's Compose services", (t) => {
  const extensions = blocks.flatMap(({ where, json }) => Object.values(json.services ?? {}).map((service) => [where, service?.["x-mesarch"]]));
  t.true(extensions.filter(([, fields]) => fields).length >= 3);
  for (const [where, fields = {}] of extensions) t.is(mistakeIn(fields), undefined, where);
});

test("cron apply accepts the jobs of the manual and the examples", (t) => {
  const jobs = blocks.filter(({ json }) => [json.jobs ?? json].flat().some((job) => job.name && (job.schedule ?? job.parents)));
  t.true(jobs.length >= 2);
  t.notThrows(() => jobsOfFile("backup.yaml", readFileSync(join(ROOT, "examples/shop/backup.yaml"))));
  for (const { where, text } of jobs) t.notThrows(() => jobsOfFile("jobs.yaml", Buffer.from(text)), where);
});

// examples/compose.yaml is left out, because it runs mesarch itself in Docker.
for (const path of filesOf("examples/web.yaml", "examples/*/{service,compose,image}.yaml")) {
  test(`${path.slice(ROOT.length + 1)} is accepted, and so is the output of convert`, async (t) => {
    const text = readFileSync(path, "utf8");
    const env = Object.fromEntries(Array.from(text.matchAll(/\$\{(\w+):?\?/g), ([, name]) => [name, "value"]));
    const converted = await runCliWithEnv(env, "service", "convert", path);
    t.is(converted.code, 0, converted.err);
    t.notThrows(() => readDefinitions(parseDocument(converted.out), { isStrict: true }));
    using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-converted-"));
    writeFileSync(join(directory.path, "out.yaml"), converted.out);
    t.like(await runCliWithEnv({}, "service", "convert", join(directory.path, "out.yaml")), { code: 0, out: converted.out });
  });
}
