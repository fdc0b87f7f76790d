/** Reads the rules that other programs have in the host's firewall. */
import { searchPath } from "../../../util/programs/environment.ts";
import { findPlugin } from "../plugins.ts";
import { runTool } from "../tools.ts";

/** Returns the output of `iptables-save`, without the rules of containers. It is empty if the rules cannot be read. */
export function readIptables(): Promise<string> {
  return runTool(["sh", "-c", "iptables-save | grep -v -e MESARCH- -e CNI- -e KUBE-"]).catch(() => "");
}

/** Returns the output of `nft list ruleset`. It is empty if the rules cannot be read. */
export async function readNftables(): Promise<string> {
  // An npm package has a program of the same name.
  const directories = searchPath().split(":");
  const nft = await findPlugin("nft", directories.filter((directory) => !directory.includes("node_modules")).join(":"));
  if (nft === undefined) return "";
  return runTool(["sh", "-c", '"$0" --terse list ruleset | grep -v -e "jump MESARCH-" -e "jump CNI-" -e ctorigsrc', nft]).catch(() => "");
}
