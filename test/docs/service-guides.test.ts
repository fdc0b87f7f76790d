/** The YAML examples in the guides on services, secrets and Compose files are accepted without a warning. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { documentOf, plainValueOf } from "../../src/frameworks/common/documents/document.ts";
import { parseDocument } from "../../src/frameworks/common/documents/parse.ts";
import { readDefinitions } from "../../src/frameworks/services/definitions/read-definitions.ts";
import { translate } from "../cli/compose/project.ts";

function examplesOf(name: string): string[] {
  const page = readFileSync(join(import.meta.dirname, "../../docs/apps", name), "utf8");
  return Array.from(page.matchAll(/```yaml\n([^]*?)```/g), ([, text]) => text);
}

const isCompose = (text: string): boolean => /^services:/m.test(text);

test("the definitions in the guides on services and secrets are valid", (t) => {
  const examples = ["services.md", "volumes.md", "restarts.md", "resources.md", "secrets.md"].flatMap(examplesOf).filter((text) => !isCompose(text));
  t.true(examples.length >= 7);
  for (const text of examples) {
    const fields = plainValueOf(parseDocument(text));
    const definition = "id" in fields ? fields : { id: "web", cmd: "./server", ...fields };
    t.deepEqual(readDefinitions(documentOf(definition)).warnings, [], text);
  }
});

test("the Compose guide's first example limits the memory and publishes its port", (t) => {
  const { apps, warnings } = translate(examplesOf("compose.md")[0], { publishes: true });
  t.deepEqual(warnings, []);
  t.like(apps.web, { id: "/shop/web", mem: 128, resourceLimits: { mem: 512 }, routes: [{ publicPort: 3000, port: 80 }] });
});

test("the Compose example in the guide on secrets mounts the stored secret", (t) => {
  const { apps, warnings } = translate(examplesOf("secrets.md").find(isCompose));
  t.deepEqual(warnings, []);
  t.like(apps.db, { files: [{ path: "/run/secrets/db_password", secret: "db/password" }] });
});
