/** Password files as people save them. */
import { createHmac, hash } from "node:crypto";
import test from "ava";
import { DIGEST_BYTES } from "../../../../../src/frameworks/routing/table.ts";
import { parsePasswords, requirePasswords } from "../../../../../src/frameworks/services/features/routes/machine/password-files.ts";
import { putSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "./table-reader.ts";

const APR1 = "$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS.";
const TAIL = "Zx9".repeat(15);

/** Checks a plain password as HAProxy does. */
function admits({ key, digests }, user: string, password: string): boolean {
  const digest = createHmac("sha256", Buffer.from(key, "base64")).update(`${user}:${hash("sha1", password).toUpperCase()}`);
  return digests.includes(digest.digest().toString("hex", 0, DIGEST_BYTES).toUpperCase());
}

test("spaces, line ends and the encoding of the file do not change a password", (t) => {
  const lines = ["# staff: all", "ann:pass wörd", "bob:{PLAIN}$a$b", `cy:{SHA}${hash("sha1", "third", "base64")}`, `dee:${APR1}`];
  const texts = ["\n", "\r\n", "\r", "\r\r\n", " \t\n", "\u00a0\n", "\n\n  "].map((end) => lines.join(end) + end);
  const marked = `\ufeff${texts[1]}`;
  for (const file of [...[...texts, marked].map((text) => Buffer.from(text)), Buffer.from(marked, "utf16le")]) {
    const { value: users, ignored } = parsePasswords(file);
    t.true(admits(users, "ann", "pass wörd") && admits(users, "bob", "$a$b") && admits(users, "cy", "third"), JSON.stringify(String(file)));
    t.deepEqual([users.digests.length, users.hashes, ignored], [3, [["dee", APR1]], undefined]);
  }
});

test("a hash is understood with escaped dollar signs, in quotes and after a space", (t) => {
  for (const text of [APR1.split("$").join("$$"), APR1.replaceAll("$", "\\$"), `"${APR1}"`, `'${APR1}'`, ` ${APR1}`, `\u200b${APR1}`]) {
    t.like(parsePasswords(Buffer.from(`ann:${text}`)).value, { digests: { length: 0 }, hashes: [["ann", APR1]] }, text);
  }
});

test("a hash that cannot be checked is refused without being quoted", (t) => {
  const hashes = [
    ...[`$6$salt$${TAIL}`, `$$2y$$14$$${TAIL}12345678`, `$pbkdf2-sha256$29000$salt$${TAIL}`, `$argon2id$v=19$m=64,t=3,p=4$salt$${TAIL}`],
    ...[`pbkdf2_sha256$600000$salt$${TAIL}`, `scrypt:32768:8:1$salt$${TAIL}`, `{SSHA}${TAIL}`, `{SHA256.HEX}${TAIL}`, "{SHA}cut"],
    ...["$$apr1$$cut", APR1.split("$").join("$$$$"), `!${APR1}`, `${APR1}:comment`, `${APR1} # ann`, `x,bob:${APR1}`],
    ...["rqXexS6ZhobKA", "rqXexS6ZhobKA:comment", "_J9..rasmBYk8r9AiWNc", `realm:${"0a".repeat(16)}`, `*${"0A".repeat(20)}`, "!", "*"],
    Buffer.from(`$2a$14$${TAIL}12345678`).toString("base64"),
  ];
  for (const text of hashes) {
    const { message } = t.throws(() => requirePasswords("staff", Buffer.from(`bob:secret\nann:${text}\n`)), undefined, text);
    t.is(message, 'the secret "staff" cannot hold the passwords of a route: line 2 has a kind of hash that is not supported');
    t.true(admits(parsePasswords(Buffer.from(`ann:{PLAIN}${text}`)).value, "ann", text));
  }
  t.throws(() => requirePasswords("staff", Buffer.from("ann:{PLAIN} ")), { message: /line 1 is not user:password/ });
});

test("ordinary passwords stay plain text", (t) => {
  for (const password of ["pa$$w0rd", "$ecret", "a:b", "0a".repeat(16), "correcthorse1", '"quoted"', " leading", `${TAIL}+/=`]) {
    t.true(admits(parsePasswords(Buffer.from(`ann:${password}`)).value, "ann", password), password);
  }
});

test("an unusable line of a stored secret locks out only its user, and the route reports it", (t) => {
  for (const [line, problem] of [
    ["ann:rqXexS6ZhobKA", /line 1 has a kind of hash/],
    ["ann:wörd", /line 1 is not encoded in UTF-8/],
    ["a\0n\0n\0:\0p\0", /line 1 is not encoded in UTF-8/],
  ]) {
    const cluster = new SimulatedCluster();
    cluster.command((state) => putSecret(state, "", "staff", Buffer.from(`${line}\nbob:secret`, "latin1")));
    cluster.apply({ routes: [{ host: "shop.example", basicAuth: { secret: "staff" } }] });
    const { users } = new TableReader(cluster).read().services["/web"].pools[0].httpRoutes[0];
    t.deepEqual([users.digests.length, admits(users, "bob", "secret")], [1, true]);
    t.regex(cluster.service().routes[0].problem.message, problem);
  }
});
