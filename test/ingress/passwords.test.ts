import test from "ava";
import { isSlowHash } from "../../src/frameworks/routing/table.ts";
import { MAX_CHECKS_PER_OWNER, PasswordChecker } from "../../src/ingress/passwords/checker.ts";

/** From `openssl passwd` and libxcrypt. */
const HASHES = [
  ["secret", "$apr1$Ab/d.123$aFDDH.jC6nJWcz4oErcvS."],
  ["a longer pässword of more than 16 bytes", "$apr1$x$1LVzfQRNcfQWDD8Qu0yPj."],
  ["secret", "$1$saltsalt$9xy1btjgzLYfb7hivXtC//"],
  ["secret", "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a"],
  ["pä ss", "$2b$04$0123456789ABCDEFGHIJKezpnp8qbWevJZyGmnURIvbkS5.JBm5yO"],
  ["x".repeat(80), "$2a$04$......................SZFhVdUK5wGKY4lx/QrgUMHG0XsWjbi"],
  ["", "$2y$04$abcdefghijklmnopqrstuubyCG3zY1GIXMyxfivm.ClDiInHzxjiq"],
] as const;

for (const [password, stored] of HASHES) {
  test(`only its password matches ${stored}`, async (t) => {
    const table = { services: new Map([["/web", { pools: [{ httpRoutes: [{ users: { key: "key", hashes: [["ann", stored]] } }] }] }]]) };
    const checker = new PasswordChecker();
    const check = (text: string) => checker.check(table, "key", "ann", Buffer.from(text));
    t.true(isSlowHash(stored));
    t.deepEqual(await Promise.all([password, `y${password}`, ""].map(check)), ["right", "wrong", password === "" ? "right" : "wrong"]);
  });
}

test("bcrypt with a cost above 12 is not supported", (t) => {
  t.deepEqual(
    ["12", "13", "31"].map((cost) => isSlowHash(HASHES[3][1].replace("05", cost))),
    [true, false, false],
  );
});

test("guesses at one owner's passwords are limited, and another owner's user does not wait for them", async (t) => {
  const service = (owner: string) => ({ owner, pools: [{ httpRoutes: [{ users: { key: owner, hashes: [["ann", HASHES[0][1]]] } }] }] });
  const table = { services: new Map(["ads", "shop"].map((owner) => [owner, service(owner)])) };
  const checker = new PasswordChecker();
  const verdicts: string[] = [];
  const check = async (key: string, password: string) => verdicts.push(await checker.check(table, key, "ann", Buffer.from(password)));
  const guesses = Array.from({ length: MAX_CHECKS_PER_OWNER + 1 }, (_, index) => check("ads", `guess ${index}`));
  await Promise.all([...guesses, check("shop", "secret"), check("shop", "secret")]);
  t.deepEqual(verdicts, ["busy", "wrong", "wrong", "right", "right", ...Array(MAX_CHECKS_PER_OWNER - 2).fill("wrong")]);
});
