import { join } from "node:path";
import test from "ava";
import { describeExit, EtcdExitError, etcdExitError } from "../../../src/cli/host/etcd-exit.ts";
import { explainEtcdFailure } from "../../../src/cli/host/etcd-failure.ts";
import { isClockConfirmed } from "../../../src/cli/host/future-certificate.ts";

const STACK = "\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:28 +0x17\n".repeat(50);
const entry = (level, msg, error) => JSON.stringify({ level, msg, error, stacktrace: "main.main\n\t/src/main.go:28" });

test("etcd's last error is found among its stack traces", (t) => {
  const fatal = entry("fatal", "failed to read WAL", "walpb: crc mismatch");
  t.is(describeExit(`panic: earlier${STACK}${fatal}\n${entry("warn", "stopping")}\n`), "Its last error is: failed to read WAL: walpb: crc mismatch");
  t.is(describeExit(`${fatal}\nfatal error: fault${STACK}`), "Its last error is: fatal error: fault");
  const panic = `${entry("panic", "failed to recover", "snapshot file is missing")}\npanic: failed to recover${STACK}`;
  t.is(describeExit(panic), "Its last error is: failed to recover: snapshot file is missing");
  t.is(describeExit("the disk is broken\n"), "Its log ends with:\n  the disk is broken");
});

test("etcd's last error is found although the journal's long tail is too large to read", async (t) => {
  const logTail = async (_, lines) => (lines > 1_000 ? Promise.reject(new Error("printed too much")) : entry("fatal", "discovery failed"));
  t.regex((await etcdExitError({ logTail, logCommand: () => "journalctl" })).message, /Its last error is: discovery failed$/);
});

test("a host that has lost its list of members does not conclude that it had the only data", async (t) => {
  const host = { record: { address: "h1" }, paths: { etcdMembers: join(import.meta.dirname, "missing") }, supervisor: { logCommand: () => "tail" } };
  const { remedy } = await explainEtcdFailure(host, {}, new EtcdExitError("internal", "etcd keeps exiting"));
  t.regex(remedy, /other masters, repeat mesarch join --master here\..* Only if there is none, see/);
});

test("a certificate from the future is replaced only if the other masters' clocks confirm this host's", (t) => {
  const year = 365 * 86_400_000;
  t.true(isClockConfirmed([]));
  t.true(isClockConfirmed([900, undefined]));
  t.true(isClockConfirmed([-900, year]));
  t.false(isClockConfirmed([undefined, undefined]));
  t.false(isClockConfirmed([year, year]));
  t.false(isClockConfirmed([0, year, year, year]));
});
