import test from "ava";
import { readZooKeeperUrl } from "../../../src/core/model/zookeeper-url.ts";

for (const [text, value] of [
  ["zk://h:2181/mesos", { servers: ["h:2181"], path: "/mesos" }],
  ["zk://a:1, b,10.0.0.3:3/x/y/", { servers: ["a:1", "b:2181", "10.0.0.3:3"], path: "/x/y" }],
  ["ZK://[::1]:2181", { servers: ["[::1]:2181"], path: "" }],
  ["zk://user:p@ss:w@h:1/", { servers: ["h:1"], path: "", credentials: "user:p@ss:w" }],
  ["zk://h:1/a@b", { servers: ["h:1"], path: "/a@b" }],
] as const) {
  test(`read: ${text}`, (t) => t.deepEqual(readZooKeeperUrl(text), { ok: true, value }));
}

for (const [text, problem] of [
  ["h:2181/mesos", /^a ZooKeeper URL must have the form zk:/],
  ["zk://", /host:port/],
  ["zk://h:0/x", /port must be between/],
  ["zk://user@h:1/x", /user:password/],
  ["zk://:p@h:1/x", /user:password/],
  ["zk://h:1//x", /not a valid path/],
  ["zk://h:1/x/../y", /not a valid path/],
  ["zk://h:1/\u0001", /not a valid path/],
] as const) {
  test(`refused: ${JSON.stringify(text)}`, (t) => {
    const read = readZooKeeperUrl(text);
    t.regex(read.ok ? "" : read.error, problem);
  });
}

test("error messages do not contain the password", (t) => {
  for (const text of ["zk://user:se/cret@h:1/x", "zk://user:secret@h_:x/y", "zk://user:secret@h:1//y"])
    t.notRegex(JSON.stringify(readZooKeeperUrl(text)), /se.?cret/);
});
