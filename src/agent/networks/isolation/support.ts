/** Finds out whether this host can enforce the isolation of the cluster network. */
import { searchPath } from "../../../util/programs/environment.ts";
import { findPlugin } from "../plugins.ts";
import { runTool } from "../tools.ts";

/** The name of the tables in each family. */
export const TABLE = "mesarch-isolation";
/** The name of the tables that the watcher owns; see guard.ts. */
export const GUARD_TABLE = "mesarch-guard";
export const FAMILIES = ["bridge", "ip", "netdev"] as const;
/** These commands also succeed if a table is missing. */
export const REMOVAL: readonly string[] = FAMILIES.flatMap((family) => [`add table ${family} ${TABLE}`, `delete table ${family} ${TABLE}`]);

/** One rule for each feature of the kernel that the isolation needs. */
const FEATURES = `
  table netdev mesarch-check {
    map labels { type ipv4_addr : ether_addr; }
    chain send { type filter hook egress device "lo" priority 0; ether saddr set ip saddr map @labels; }
  }
  table bridge mesarch-check {
    chain ports { type filter hook prerouting priority 0; meta pkttype set host; }
  }
  table ip mesarch-check {
    chain receive { type filter hook forward priority 0; ct direction original reject with tcp reset; }
  }`;

/** Rejects if the host lacks the program. */
export async function findNft(): Promise<string> {
  // An npm package has a program of the same name.
  const directories = searchPath().split(":");
  const nft = await findPlugin("nft", directories.filter((directory) => !directory.includes("node_modules")).join(":"));
  if (nft === undefined) throw new Error("the host lacks the package nftables, which isolation needs");
  return nft;
}

/** Changes nothing on the host. Rejects with the reason why it cannot isolate containers. */
export async function checkIsolation(): Promise<void> {
  const nft = await findNft();
  await runTool([nft, "--check", "--file", "-"], [FEATURES]).catch((cause: unknown) => {
    throw new Error(`isolation needs Linux 5.16 or later with nftables: ${(cause as Error).message}`, { cause });
  });
}
