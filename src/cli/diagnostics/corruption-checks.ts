/** Turns etcd's alarm about corrupt data into the steps that end it. */
import { hostOfEndpoint } from "../../core/model/problems/cluster.ts";
import { command } from "../../core/model/problems/problem.ts";
import type { CheckedMember, Corruption } from "../../master/etcd/corruption.ts";
import { hostPaths } from "../host/layout.ts";
import { memberName } from "../host/members.ts";
import { failure, type Finding } from "./finding.ts";

export interface EtcdSetting {
  /** `mesarch setup` has created this etcd. */
  readonly isManaged: boolean;
  /** The master's configuration file, unless it is the default one. */
  readonly configFile: string | undefined;
}

const GUIDE = "See docs/recover/troubleshooting.md, A member of etcd is corrupt.";
const STOPPED = "etcd refuses all writes because of corrupt data";

export function checkCorruption(corruption: Corruption, setting: EtcdSetting): Finding {
  switch (corruption.kind) {
    case "minority":
      return replacementFinding(corruption, setting);
    case "alarmOnly": {
      const finding = failure("etcd-space", `${STOPPED}, but its members have the same data now`, `Replace no member. ${GUIDE} Run on this host:`);
      return { ...finding, commands: [etcdCommand(setting, "host clear-etcd-alarm")] };
    }
    case "undecided": {
      const remedy = `Replace no member yet. Start ${corruption.silent.map(memberName).join(" and ")}, and repeat this command. ${GUIDE}`;
      return failure("etcd-space", `${STOPPED}, and too few members respond to tell which one has it`, remedy);
    }
    case "noMajority":
      return failure("etcd-space", `${STOPPED}, and no majority of its members has the same data`, `Restore a backup into a new etcd. ${GUIDE}`);
  }
}

function replacementFinding({ corrupt, sound }: Extract<Corruption, { kind: "minority" }>, setting: EtcdSetting): Finding {
  const names = corrupt.map(memberName);
  const described = corrupt.map((member) => `${memberName(member)} (${member.clientUrl})`).join(" and ");
  const place = setting.isManaged ? `on ${memberName(sound[0]!)}` : "on this host";
  const ahead = corrupt.filter(({ revision }) => revision > sound[0]!.revision);
  const caution = ahead.map((member) => ` ${memberName(member)} has a later revision, and may have writes that they lack, so save its data first.`);
  const remedy = `Replace only ${names.join(" and ")}: the other members have the same data.${caution.join("")} ${GUIDE} The steps, in this order:`;
  const withFile = { ...setting, configFile: setting.configFile ?? hostPaths("/").config("master") };
  const save = (member: CheckedMember): string =>
    etcdCommand(withFile, "snapshot save", `${memberName(member)}.db`, "--stale", "--etcd-endpoints", member.clientUrl);
  const rejoin = [
    `${command("token create master")}  # ${place}; it prints TOKEN`,
    `${command("join", hostOfEndpoint(sound[0]!.clientUrl))} --master --token TOKEN  # on ${names.join(", then on ")}`,
  ];
  const commands = [
    ...ahead.map((member) => `${save(member)}  # ${place}`),
    ...names.map((name) => `${etcdCommand(setting, "host remove", name, "--yes")}  # ${place}`),
    setting.isManaged ? `${command("host restart master")}  # on each master's host` : "# restart each master",
    `${etcdCommand(setting, "host clear-etcd-alarm")}  # ${place}`,
    ...(setting.isManaged ? rejoin : [`# add ${names.join(" and ")} again, with an empty data directory: see docs/cluster/manual-setup.md`]),
  ];
  return { ...failure("etcd-space", `${STOPPED} on ${described}`, remedy), commands };
}

function etcdCommand({ configFile }: EtcdSetting, words: string, ...args: readonly string[]): string {
  return command(words, ...args, ...(configFile === undefined ? [] : ["--config", configFile]));
}
