import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { runCli } from "../../src/cli/program.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";
import { SecuredCluster } from "../support/clusters/secured.ts";

test("commands use the masters of the last login, unless another cluster or identity is named", async (t) => {
  const HOME = mkdtempSync(join(tmpdir(), "mesarch-login-"));
  t.teardown(() => rmSync(HOME, { recursive: true }));
  await using cluster = await SecuredCluster.start();
  const { address } = cluster.leader;
  const token = await cluster.authority.token({ kind: "admin", principal: "ann" }, 3_600_000, Date.now());
  const current = async (env = {}) => {
    const io = memoryIo({ HOME, ...env });
    await runCli(["context", "current"], io);
    return io.err().trim().split(" ").at(-1);
  };
  t.is(await runCli(["login", `--masters=${address}`, token], memoryIo({ HOME })), 0);
  t.is(await current(), address);
  t.is(await runCli(["master", "list"], memoryIo({ HOME })), 0);
  t.is(await current({ MESARCH_MASTERS: "other:1" }), "other:1");
  t.is(await current({ MESARCH_IDENTITY: "/other.pem" }), "127.0.0.1:6050");
  rmSync(join(HOME, ".config/mesarch/identity.pem"));
  t.is(await current(), "127.0.0.1:6050");
});
