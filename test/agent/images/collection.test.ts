import test from "ava";
import { collectionExtent, isPulled } from "../../../src/agent/images/collection.ts";
import { UPLOADS_HOST } from "../../../src/core/model/images/uploaded-images.ts";

test("pulled images are removed from 85 %, and the others from the headroom", (t) => {
  const extents = (headroom) => [0.16, 0.14, 0.09, 0.01].map((free) => collectionExtent(free, headroom, false));
  t.deepEqual(extents(0.1), ["none", "pulled", "old", "all"]);
  t.deepEqual(extents(0.2), ["old", "old", "old", "all"]);
  t.deepEqual(extents(0.05), ["none", "none", "none", "all"]);
  t.deepEqual(["docker.io/library/redis:7", `${UPLOADS_HOST}/web@sha256:1`, "file:/images/web.tar"].map(isPulled), [true, false, false]);
});
