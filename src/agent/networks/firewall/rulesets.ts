/** Reads the rules that other programs have in the host's firewall. */
import { findNft, GUARD_TABLE, TABLE } from "../isolation/support.ts";
import { runTool } from "../tools.ts";
import { GROUP_TABLE_PREFIX } from "./group-rules.ts";

/** Returns the output of `iptables-save`, without the rules of containers. It is empty if the rules cannot be read. */
export function readIptables(): Promise<string> {
  return runTool(["sh", "-c", "iptables-save | grep -v -e MESARCH- -e CNI- -e KUBE-"]).catch(() => "");
}

/** Returns the output of `nft list ruleset`, without the agent's own tables. It is empty if the rules cannot be read. */
export async function readNftables(): Promise<string> {
  const omitted = `sed -E '/^table [a-z]* (${TABLE}|${GUARD_TABLE}|${GROUP_TABLE_PREFIX}[0-9a-f]*) [{]/,/^[}]$/d' | grep -v -e "jump MESARCH-" -e "jump CNI-" -e ctorigsrc`;
  return findNft()
    .then((nft) => runTool(["sh", "-c", `"$0" --terse list ruleset | ${omitted}`, nft]))
    .catch(() => "");
}
