/** Finds out why this host's agent cannot keep ports private, isolate containers, or encrypt the cluster network. */
import { parseEnv } from "node:util";
import { encryptionObstacle } from "../../agent/networks/cluster/wireguard.ts";
import { privatePortsObstacle } from "../../agent/networks/firewall/group-filter.ts";
import { checkIsolation } from "../../agent/networks/isolation/support.ts";
import { findPlugin } from "../../agent/networks/plugins.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import { readText } from "./files.ts";
import type { HostPaths } from "./layout.ts";

/** An obstacle is undefined if there is none. */
export interface ProtectionObstacles {
  readonly accessObstacle: string | undefined;
  readonly isolationObstacle: string | undefined;
  readonly encryptionObstacle: string | undefined;
}

export async function protectionObstacles(paths: HostPaths): Promise<ProtectionObstacles> {
  // The agent does not inherit this command's PATH.
  const { PATH = SYSTEM_PATH } = parseEnv((await readText(paths.environment)) ?? "");
  const missing = async (program: string): Promise<string | undefined> =>
    (await findPlugin(program, `${PATH}:${SYSTEM_PATH}`)) === undefined ? `${program} is not on the PATH of its agent` : undefined;
  return {
    accessObstacle: (await privatePortsObstacle()) ?? (await missing("iptables-restore")) ?? (await missing("nft")),
    isolationObstacle: (await isolationObstacle()) ?? (await missing("nft")),
    encryptionObstacle: (await encryptionObstacle()) ?? (await missing("wg")),
  };
}

async function isolationObstacle(): Promise<string | undefined> {
  if (process.geteuid?.() !== 0) return "it does not run as root";
  try {
    await checkIsolation();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
