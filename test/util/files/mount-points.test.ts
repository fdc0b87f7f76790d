import test from "ava";
import { mountContaining, parseMounts } from "../../../src/util/files/mount-points.ts";

const TABLE = String.raw`1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 0:40 / /my\040data rw shared:1 master:2 - tmpfs - rw,size=1k
3 2 8:2 / /my\040data rw shared:3 - xfs /dev/my\040disk rw,prjquota
`;

test("the mount table is read with escapes and any number of optional fields", (t) => {
  t.deepEqual(parseMounts(TABLE).slice(1), [
    { device: "0:40", point: "/my data", type: "tmpfs", source: "-", options: ["rw", "size=1k"] },
    { device: "8:2", point: "/my data", type: "xfs", source: "/dev/my disk", options: ["rw", "prjquota"] },
  ]);
});

test("a path belongs to the last mount on the deepest mount point above it", (t) => {
  const types = ["/", "/my data", "/my data/a", "/my database"].map((path) => mountContaining(parseMounts(TABLE), path)?.type);
  t.deepEqual(types, ["ext4", "xfs", "xfs", "ext4"]);
});
