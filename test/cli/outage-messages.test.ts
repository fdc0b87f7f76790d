import test from "ava";
import { runCli } from "../../src/cli/program.ts";
import { storeError } from "../../src/master/etcd/faults.ts";
import { errorChain } from "../../src/util/base/errors.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";

for (const command of ["service list", "service run web true", "cron list", "wait cluster"]) {
  test(`without a master, ${command} names the masters and not the framework`, async (t) => {
    const io = memoryIo({ MESARCH_MASTERS: "127.0.0.1:1", MESARCH_TIMEOUT: "50ms" });
    t.not(await runCli(command.split(" "), io), 0);
    t.regex(io.err(), /no leader answered .*127\.0\.0\.1:1[^]*mesarch doctor/);
    t.notRegex(io.err(), /framework/);
  });
}

for (const [raw, plain] of [
  ["14 UNAVAILABLE: No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:1. Resolution note: ", "it refuses connections"],
  ["4 DEADLINE_EXCEEDED: Deadline exceeded after 2.001s,Waiting for LB pick", "it does not answer"],
  ["13 INTERNAL: Received RST_STREAM with code 2", "it closes the connection"],
  ["14 UNAVAILABLE: etcdserver: no leader", "etcdserver: no leader"],
  ["16 UNAUTHENTICATED: the certificate was revoked", "the certificate was revoked"],
]) {
  test(`a gRPC error is shown once, as "${plain}"`, (t) => {
    const cause = new Error(raw);
    t.deepEqual(errorChain(storeError("status", "e1", cause)), [`status at e1: ${plain}`]);
    t.deepEqual(errorChain(new Error("the call failed", { cause })), ["the call failed", plain]);
  });
}
