import test from "ava";
import { commandWithoutSecrets, hasPlaceholder, redactText, uriWithPlaceholders } from "../../../src/util/base/redaction.ts";

test("credentials are removed from any text, and JSON stays valid", (t) => {
  const secrets = {
    url: "cannot fetch https://ann:SECRET@host/file?signature=SECRET: 403",
    apostrophes: "cannot fetch https://ann:SECRET'SECRET@host/it's?signature=SECRET",
    zk: "zk://ann:SECRET@zk1:2181,zk2:2181/mesos",
    address: '"ann:SECRET@host:5050" must have the form host:port',
    token: "token eyJhbGciOi.SECRET.SECRET is revoked",
    header: "Authorization: Basic SECRETSECRET==",
    check: "the health check fails: GET /health?token=SECRET: 404",
    key: '"-----BEGIN EC PRIVATE KEY-----\nSECRET+/\nSECRET==\n"',
  };
  const redacted = redactText(JSON.stringify(secrets));
  t.false(redacted.includes("SECRET"), redacted);
  t.like(JSON.parse(redacted), {
    url: "cannot fetch https://host/file?…: 403",
    zk: "zk://zk1:2181,zk2:2181/mesos",
    token: "token (hidden) is revoked",
    check: "the health check fails: GET /health?…: 404",
  });
  t.is(redactText(redacted), redacted);
});

test("prose and examples are not taken for credentials", (t) => {
  for (const text of [
    "Basic authentication is off.",
    "such as smtp://USER@mail.example.com",
    "http://a:80/b: refused",
    '"web:1@sha256:0a"',
    "GET /health: 404",
  ]) {
    t.is(redactText(text), text);
  }
});

test("a command keeps only its program, and what is hidden leaves a placeholder", (t) => {
  for (const [given, redact, shown] of [
    ["redis-cli -a SECRET ping", commandWithoutSecrets, "redis-cli (hidden)"],
    ["PGPASSWORD=SECRET pg_dump", commandWithoutSecrets, "(hidden)"],
    ["\n./start\nlogin SECRET", commandWithoutSecrets, "./start (hidden)"],
    ["./start.sh", commandWithoutSecrets, "./start.sh"],
    ["https://ann:SECRET@host/a", uriWithPlaceholders, "https://(hidden)@host/a"],
    ["https://host/a?SECRET", uriWithPlaceholders, "https://host/a?…"],
    ["https://host/a@b", uriWithPlaceholders, "https://host/a@b"],
  ]) {
    t.is(redact(given), shown);
    t.is(redact(shown), shown);
    t.deepEqual([hasPlaceholder(given), hasPlaceholder(shown)], [false, given !== shown], given);
  }
});
