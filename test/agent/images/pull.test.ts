import test from "ava";
import { imageLabels, knownImage } from "../../../src/agent/images/pull.ts";

test("an image is recognized by its labels, unless another snapshotter unpacked it", (t) => {
  const image = { config: "sha256:c", chainId: "sha256:f" };
  const labels = imageLabels("native", image);
  t.deepEqual(knownImage("native", labels), image);
  t.is(knownImage("overlayfs", labels), undefined, "otherwise its root would be empty");
  const empty = { config: "sha256:c", chainId: undefined };
  t.deepEqual(knownImage("overlayfs", imageLabels("overlayfs", empty)), empty);
  t.is(knownImage("overlayfs", {}), undefined);
});
