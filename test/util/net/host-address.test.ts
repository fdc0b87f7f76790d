import test from "ava";
import { runProgram } from "../../../src/util/programs/run-program.ts";
import { Isolation } from "../../support/hosts/isolated-hosts.ts";

const MODULE = import.meta.resolve("../../../src/util/net/host-address.ts");

test.skipIf(Isolation.missing)("::1 is not an address of a host without IPv6", async (t) => {
  const script = `const { ownAddressesOf } = await import("${MODULE}");
    console.log(JSON.stringify([await ownAddressesOf("::1"), await ownAddressesOf("127.0.1.1")]));`;
  const { stdout } = await runProgram("unshare", ["--net", process.execPath, "--input-type=module", "-e", script], { timeoutMs: 60_000 });
  t.deepEqual(JSON.parse(stdout), [[], ["127.0.1.1"]]);
});
