import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import test from "ava";
import { zooKeeperAccess } from "../../../src/cli/daemons/zookeeper-access.ts";
import { compile, describe } from "../../../src/cli/config/compile.ts";
import { checkMaster, masterOptions } from "../../../src/cli/config/master-options.ts";
import { mesosFlags } from "../../../src/cli/config/mesos-flags.ts";

const folder = mkdtempSync(join(tmpdir(), "mesarch-zk-"));
test.after.always(() => rmSync(folder, { recursive: true }));

const configWith = (zk: string) => compile(masterOptions, { flags: { zk } }, checkMaster);

test("the ZooKeeper URL can be read from a file, which keeps it out of the process list", async (t) => {
  const path = join(folder, "zk");
  writeFileSync(path, "zk://user:secret@h:1/mesos\n");
  const { values } = configWith(pathToFileURL(path).href);
  t.deepEqual(await zooKeeperAccess(values), { servers: ["h:1"], path: "/mesos", credentials: "user:secret" });
  writeFileSync(path, "h:1/mesos");
  await t.throwsAsync(zooKeeperAccess(values), { code: "invalid", message: /zk: .*zk cannot be used: a ZooKeeper URL must have the form/ });
  rmSync(path);
  await t.throwsAsync(zooKeeperAccess(values), { code: "invalid", message: /no such file/ });
  t.is(await zooKeeperAccess({ zk: undefined }), undefined);
});

test("credentials are omitted from the printed options and from the flags reported to clients", (t) => {
  const config = configWith("zk://user:secret@h:1/mesos");
  t.regex(describe(masterOptions, config).join("\n"), /^zk = zk:\/\/h:1\/mesos /m);
  t.is(mesosFlags(config.values).find(({ name }) => name === "zk")?.value, "zk://h:1/mesos");
});

test("--zk is rejected if the master's HTTP API is disabled", (t) => {
  t.throws(() => compile(masterOptions, { flags: { zk: "zk://h:1/mesos", httpPort: "0" } }, checkMaster), { message: /http-port is 0/ });
});

test("ZooKeeper certificates are validated like those for etcd, and errors name the zk options", async (t) => {
  const path = join(folder, "ca.pem");
  writeFileSync(path, "no certificate");
  const { values } = compile(masterOptions, { flags: { zk: "zk://h:1/mesos", zkCa: path } }, checkMaster);
  await t.throwsAsync(zooKeeperAccess(values), { code: "invalid", message: /zk-ca: .*ca\.pem cannot be used: it is not in PEM format/ });
  t.throws(() => compile(masterOptions, { flags: { zkCa: path, zkCert: path } }, checkMaster), {
    message: /zk-ca is set, but zk is not[^]*zk-cert and zk-key/,
  });
});
