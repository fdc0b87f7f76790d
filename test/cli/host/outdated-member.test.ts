import test from "ava";
import { Host } from "../../../src/cli/host/host.ts";
import { hostPaths } from "../../../src/cli/host/layout.ts";

const REMEDY = /as after a lost disk.* mesarch join OTHER_HOST --master/;

for (const [cause, log, advice, remedy] of [
  ["lacks confirmed writes", "panic: tocommit(52) is out of range [lastIndex(31)]", "a new join", REMEDY],
  ["was replaced", "the member has been permanently removed from the cluster", "a new join", REMEDY],
  ["has a full disk", "no space left on device", "its log", /^See the log/],
] as const) {
  test(`if a member of etcd keeps exiting because it ${cause}, the remedy is ${advice}`, async (t) => {
    const host = new Host({ init: "none" } as never, hostPaths("/nonexistent"), { timeoutMs: 60_000, note() {} });
    Object.assign(host, { supervisor: { logCommand: () => "", logTail: async () => log, countRestarts: async () => async () => 3 } });
    const error = await t.throwsAsync(host.until("etcd", "etcd", async () => false));
    t.regex(error.remedy, remedy);
  });
}
