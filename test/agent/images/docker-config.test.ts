import test from "ava";
import { checkDockerConfig, findEntry, findHelper } from "../../../src/agent/images/docker-config.ts";
import { dockerConfig } from "./registry-fixtures.ts";

const credentialsFor = (registry: string, config: string, repository = "app") => findEntry(config, registry, repository)?.credentials;
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const secret = { kind: "password", username: "me", password: "a:b" } as const;

test("credentials are found in all forms that Docker has written", (t) => {
  const auth = base64("me:a:b");
  t.deepEqual(credentialsFor("host:5000", JSON.stringify({ auths: { "host:5000": { auth } } })), secret);
  t.deepEqual(credentialsFor("host:5000", JSON.stringify({ auths: { "https://host:5000/v2/": { auth } } })), secret);
  t.deepEqual(credentialsFor("docker.io", JSON.stringify({ auths: { "https://index.docker.io/v1/": { auth } } })), secret);
  t.deepEqual(credentialsFor("host", JSON.stringify({ host: { auth, email: "" } })), secret, "as in .dockercfg");
  t.deepEqual(credentialsFor("host", JSON.stringify({ auths: { host: { username: "me", password: "a:b" } } })), secret);
  t.deepEqual(credentialsFor("host", `\ufeff${JSON.stringify({ auths: { host: { auth } } })}\r\n`), secret, "as some editors save it");
  t.deepEqual(credentialsFor("host", JSON.stringify({ auths: { host: { auth, identitytoken: "x" } } })), { kind: "identity", token: "x" });
});

test("a configuration without a usable entry for the registry yields no credentials", (t) => {
  for (const config of [
    {},
    { auths: {} },
    { auths: { other: { auth: "x" } } },
    { auths: { host: {} } },
    { auths: { host: null } },
    { credsStore: "x" },
  ]) {
    t.is(credentialsFor("host", JSON.stringify(config)), undefined);
  }
});

test("an invalid configuration is rejected without quoting its text", (t) => {
  for (const text of ["secret", "[]", "1", '{"auths": secret']) {
    const error = t.throws(() => credentialsFor("host", text), { code: "invalid" });
    t.false(error.message.includes("secret"));
  }
});

test("a key may be spelled in any of the usual ways", (t) => {
  const spellings = {
    "docker.io": ["docker.io", "index.docker.io", "registry-1.docker.io", "https://registry.hub.docker.com/v1/"],
    "a.example": ["A.Example", "a.example:443", "http://a.example/", "a.example/v2/", "*.example"],
  };
  for (const [registry, keys] of Object.entries(spellings))
    for (const key of keys) t.deepEqual(credentialsFor(registry, dockerConfig({ [key]: "me:a:b" })), secret, key);
  for (const key of ["a.example:5000", "b.a.example", "*.a.example", "example"])
    t.is(credentialsFor("a.example", dockerConfig({ [key]: "me:a:b" })), undefined, key);
});

test("the entry with the longest path that contains the repository is used", (t) => {
  const config = dockerConfig({ "host/team": "team:x", host: "host:x", "https://host/team/app/": "app:x", "host/te": "te:x" });
  const users = ["team/app", "team/app/sub", "team/apple", "teams/app"].map((repository) => credentialsFor("host", config, repository).username);
  t.deepEqual(users, ["app", "app", "team", "host"]);
  t.deepEqual(credentialsFor("host", dockerConfig({ "https://host/api/docker": "me:a:b" })), secret, "Docker ignores the path");
  t.deepEqual(credentialsFor("host", JSON.stringify({ auths: { host: {}, "https://host": { auth: base64("me:a:b") } } })), secret);
});

test("a credential helper is called with the key that docker login uses, and its name cannot be a path", (t) => {
  t.deepEqual(findHelper('{"credsStore": "pass"}', "docker.io"), { name: "pass", server: "https://index.docker.io/v1/" });
  t.deepEqual(findHelper('{"credsStore": "pass", "auths": {"https://host": {}}}', "host"), { name: "pass", server: "https://host" });
  t.is(findHelper('{"credsStore": "pass", "credHelpers": {"host": ""}}', "host"), undefined);
  t.is(findHelper('{"credsStore": "../../bin/sh"}', "host"), undefined);
  t.regex(checkDockerConfig({ credsStore: "/bin/helper" }).value.warnings[0], /"\/bin\/helper" is not used/);
  t.deepEqual(checkDockerConfig({ credsStore: "pass", auths: { host: {} } }).value.warnings, []);
});
