import { once } from "node:events";
import { createServer } from "node:http";
import test from "ava";
import { discoverKeys } from "../../../src/security/sso/discovery.ts";

test("keys are taken only from the issuer's own discovery document, and only from a protected URL", async (t) => {
  let document: unknown;
  await using server = createServer(({ url }, response) => response.end(url === "/keys" ? "the keys" : JSON.stringify(document))).listen(
    0,
    "127.0.0.1",
  );
  await once(server, "listening");
  const issuer = `http://127.0.0.1:${server.address().port}/`;
  const discover = (given: unknown): Promise<string> => ((document = given), discoverKeys(issuer));
  t.is(await discover({ issuer, jwks_uri: `${issuer}keys` }), "the keys");
  await t.throwsAsync(discover({ issuer: issuer.slice(0, -1), jwks_uri: `${issuer}keys` }), { message: /write exactly that/ });
  await t.throwsAsync(discover({ issuer, jwks_uri: "ftp://127.0.0.1/keys" }), { message: /not an https URL/ });
  await t.throwsAsync(discover(null), { code: "unavailable", message: /not a discovery document/ });
});
