import test from "ava";
import { nameOf, parseReference } from "../../../../src/core/model/images/image-reference.ts";

const sha = `sha256:${"a1".repeat(32)}`;

for (const [text, name, home] of [
  ["nginx", "docker.io/library/nginx:latest"],
  ["user/app:1.2", "docker.io/user/app:1.2"],
  ["docker.io/nginx", "docker.io/library/nginx:latest"],
  ["index.docker.io/library/nginx:1", "docker.io/library/nginx:1"],
  ["localhost/app", "localhost/app:latest"],
  ["host:5000/team/app", "host:5000/team/app:latest"],
  ["[::1]:5000/app:x", "[::1]:5000/app:x"],
  [`host:5000/app@${sha}`, `host:5000/app@${sha}`],
  [`app:1@${sha}`, `docker.io/library/app@${sha}`],
  ["app", "registry.example/app:latest", "registry.example"],
  ["gcr.io/x/app", "gcr.io/x/app:latest", "registry.example"],
  ["a__b/c-d.e", "docker.io/a__b/c-d.e:latest"],
  ["file:/tmp/my image.tar", "file:/tmp/my image.tar"],
  ["file:///tmp/x.tar", "file:/tmp/x.tar"],
  ["team/app:1", "file:/images/team/app:1.tar", "/images"],
] as const) {
  test(`${text} resolves to ${name}${home === undefined ? "" : `, with the default registry ${home}`}`, (t) =>
    t.is(nameOf(parseReference(text, home)), name));
}

for (const text of [
  "",
  " ",
  "a//b",
  "/a",
  "a/",
  "-a",
  "a..b",
  "host:5000/",
  "a:",
  "a@sha256:12",
  "../a",
  "a/../b",
  "user@host/a",
  "a b",
  "a\nb",
  "x".repeat(2_000),
  "host:5000/a?b",
]) {
  test(`${JSON.stringify(text).slice(0, 40)} is not a valid image reference`, (t) => {
    t.throws(() => parseReference(text), { code: "invalid", message: /is not a valid image reference/ });
    t.throws(() => parseReference(text, "/images"), { code: "invalid" });
  });
}

test("the error for uppercase letters in a name mentions them", (t) => {
  t.throws(() => parseReference("host:5000/App:V1"), { message: /"host:5000\/App:V1" is not a valid image reference: uppercase letters/ });
  t.is(nameOf(parseReference("app:V1")), "docker.io/library/app:V1");
});
