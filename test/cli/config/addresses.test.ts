import test from "ava";
import { readDefaultRegistry, readMirror } from "../../../src/cli/config/addresses.ts";

test("the default registry may have a path after a host", (t) => {
  t.deepEqual(readDefaultRegistry("https://harbor.example/hub/"), { ok: true, value: "https://harbor.example/hub" });
  t.deepEqual(readDefaultRegistry("harbor:5000/a/b"), { ok: true, value: "harbor:5000/a/b" });
  for (const text of ["team/app", "harbor.example/Hub", "harbor.example/../x", "ftp://harbor.example"]) t.false(readDefaultRegistry(text).ok, text);
});

test("a mirror is a URL, optionally preceded by its registry, and its password is never repeated", (t) => {
  for (const text of ["https://mirror.example/hub", "mirror:5000", "quay.io=http://mirror/v2/quay"])
    t.deepEqual(readMirror(text), { ok: true, value: text });
  for (const text of ["ftp://mirror", "quay.io=", "quay.io/team=https://mirror", "a=b=c"]) t.false(readMirror(text).ok, text);
  for (const password of ["secret", "secret=="])
    t.regex(readMirror(`https://ann:${password}@mirror`).error, /^a mirror's URL cannot contain credentials/);
});
