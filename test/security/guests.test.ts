/** Mesos-style password files, and the grants that they produce (Mesos 20.1). */
import test from "ava";
import { authentication } from "../../src/security/authentication.ts";
import { readCredentialLines, readCredentials } from "../../src/security/guests.ts";
import type { PresentedCredentials } from "../../src/core/interfaces/server-security.ts";

const presented = (authorization?: string): PresentedCredentials => ({ certificate: undefined, distrust: undefined, authorization });
const basic = (text: string): PresentedCredentials => presented(`Basic ${Buffer.from(text).toString("base64")}`);

test("Mesos 20.1: the JSON and line formats are equivalent, and a JSON entry may also set a kind and roles", async (t) => {
  const json = readCredentials({
    credentials: [
      { principal: "ads", secret: "s3:cret" },
      { principal: "ops", secret: "x", kind: "operator", roles: ["%"] },
    ],
  });
  const lines = readCredentialLines("ads s3:cret\r\n\n  ops\tx\n");
  t.true(json.ok && lines.ok);
  if (!json.ok || !lines.ok) return;
  t.deepEqual(lines.value.get("ads"), json.value.get("ads"));
  const callerOf = authentication({ isRequired: true, credentials: () => json.value });
  t.like(await callerOf(basic("ads:s3:cret")), { principal: "ads", kind: "framework", isGuest: true });
  t.like(await callerOf(basic("ops:x")), { principal: "ops", kind: "operator", roles: ["%"], isGuest: true });
  for (const text of ["ads:wrong", "ads", "ads:", "nobody:", "nobody:x", ""])
    t.throws(() => callerOf(basic(text)), { code: "unauthenticated" }, text);
  t.is((await callerOf(presented())).kind, "anybody");
});

test("an error in the credentials file gives its location and reveals no password", (t) => {
  const wrong: readonly (readonly [ReturnType<typeof readCredentials>, string])[] = [
    [readCredentials({ credentials: [{ principal: "ads" }] }), "credentials[0]: secret is missing"],
    [readCredentials({ credentials: [{ secret: "s" }] }), "credentials[0]: principal is missing"],
    [
      readCredentials({ credentials: [{ principal: "a", secret: "s", kind: "master" }] }),
      "credentials[0].kind: must be one of framework, viewer, operator, admin, reader",
    ],
    [
      readCredentials({
        credentials: [
          { principal: "a", secret: "s" },
          { principal: "a", secret: "t" },
        ],
      }),
      "credentials[1]: an earlier entry has the same principal",
    ],
    [
      readCredentialLines("ads $$apr1$$Ab/d.123$$aFDDH.jC6nJWcz4oErcvS."),
      "credentials[0]: the secret is a hash, but this file needs the password itself",
    ],
    [readCredentials({ credential: [] }), 'there is no member "credential" (did you mean credentials?)'],
    [readCredentialLines("a b\nads my secret"), "line 2: must be a principal and its secret, separated by a space"],
  ];
  for (const [read, error] of wrong) t.is(read.ok ? "" : read.error, error);
});
