/** Ends etcd's alarm about corrupt data, once all members have the same data. It needs no master. */
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { checkMembers, judgeCorruption } from "../../master/etcd/corruption.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { explained } from "./compact-etcd.ts";
import { memberName } from "./members.ts";

/** Safe to repeat. Returns a message for the operator. */
export async function clearEtcdAlarm(etcd: EtcdOptions): Promise<string> {
  using admin = await EtcdAdmin.connect(etcd);
  if ((await explained(admin, admin.alarmedMembers("CORRUPT"))).length === 0) return "etcd has no alarm about corrupt data";
  const found = judgeCorruption(await explained(admin, checkMembers(admin, etcd)), []);
  if (found.kind === "undecided") {
    throw new MesarchError("unavailable", `the alarm stays, because these members do not respond: ${found.silent.map(memberName).join(", ")}`, {
      remedy: "Start them, or remove a lost one with mesarch host remove. Then repeat this command.",
    });
  }
  if (found.kind !== "alarmOnly") {
    throw new MesarchError("conflict", "the alarm stays, because the members of etcd have different data", {
      remedy: "Run mesarch doctor, which shows the steps.",
    });
  }
  await explained(admin, admin.clearAlarms("CORRUPT"));
  return "All members of etcd have the same data, and the alarm is cleared.";
}
