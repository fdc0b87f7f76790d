import test from "ava";
import { spawnSync } from "node:child_process";
import { heapFlags } from "../../../src/master/assembly/heap-settings.ts";

const V8 = "13.6.233.17-node.37";
const GROWTH = "--heap-growing-percent=50";
const EXTERNAL = "--external-memory-accounted-in-global-limit";

test("a master bounds the growth of its heap, also if the operator sets a heap size", (t) => {
  t.deepEqual(heapFlags(V8, []), [GROWTH, EXTERNAL]);
  t.deepEqual(heapFlags(V8, ["--max-old-space-size=8192"]), [GROWTH, EXTERNAL]);
});

test("a flag that the operator gave to Node is not overridden, in any spelling", (t) => {
  for (const given of ["--heap-growing-percent=0", "--heap_growing_percent=200"]) t.deepEqual(heapFlags(V8, [given]), [EXTERNAL]);
  t.deepEqual(heapFlags(V8, ["--no-external-memory-accounted-in-global-limit"]), [GROWTH]);
});

test("another major version of V8 keeps its defaults", (t) => {
  t.deepEqual(heapFlags("14.1.146.11-node.13", []), []);
});

test("this Node knows every flag that a master sets", (t) => {
  const { status, stderr } = spawnSync(process.execPath, [...heapFlags(process.versions.v8, []), "--eval", "0"], { encoding: "utf8" });
  t.is(status, 0, stderr);
});
