import test from "ava";
import { SECRETS_DIGEST, withSecretsDigests } from "../../../src/cli/compose/secrets-digest.ts";
import { secretUsersQuery } from "../../../src/cli/services/apply-files.ts";
import { changesText } from "../../../src/cli/services/views.ts";
import { startApi } from "../../frameworks/services/api/in-process.ts";
import { translate } from "./project.ts";

const FILE = `services:
  db: { image: a, secrets: [a] }
  web: { image: a, secrets: [a, b] }
secrets: { a: { environment: A }, b: { environment: B } }`;
const groupOf = (B: string) => withSecretsDigests(translate(FILE, { environment: { A: "a", B } }));

test("a changed secret replaces only the services that use it, and viewers cannot read its digest", async (t) => {
  const { succeed } = await startApi(t);
  const apply = async (value: string) => changesText(await succeed("PUT /mesarch/v1/services?force=true", groupOf(value)));
  for (const name of ["a", "b"]) await succeed(`PUT /mesarch/v1/secrets/shop/${name}`, name);
  await apply("old");
  t.is(await apply("old"), "/shop/db: unchanged\n/shop/web: unchanged\n");
  t.is(await apply("new"), "/shop/db: unchanged\n/shop/web: replace all instances\n  its secrets have changed\n");
  const { app } = await succeed("GET /v2/apps/shop/web", undefined, "viewer");
  t.false(JSON.stringify(app).includes(groupOf("new").apps[1].env[SECRETS_DIGEST]));
});

test("a secret goes only to the owners of the deployed services to which the file gives it", (t) => {
  const query = (secret: string, ...ids: string[]) =>
    decodeURIComponent(
      secretUsersQuery(
        groupOf("b"),
        ids.map((id) => ({ id })),
        secret,
      ),
    );
  t.is(query("shop/a", "/shop/db", "/shop/other"), "&service=/shop/db");
  t.is(query("shop/b", "/shop/db", "/shop/other"), "");
  t.is(query("shop/b", "/shop/db", "/shop/web"), "&service=/shop/web");
});
