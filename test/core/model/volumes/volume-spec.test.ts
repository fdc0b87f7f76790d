import test from "ava";
import { volumeSpecOf } from "../../../../src/core/model/volumes/volume-spec.ts";
import { volume } from "../../master/operations/builders.ts";

test("every size that a task may name for a volume is the same on disk, so that a launch never resizes it", (t) => {
  t.deepEqual(
    [9.9996, 10, 10.0004].map((size) => volumeSpecOf(volume("v", size))?.bytes),
    Array(3).fill(10 * 2 ** 20),
  );
});
