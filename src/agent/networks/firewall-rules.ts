/**
 * The iptables rules that the standard CNI plugins add for an interface. A rule is identified by a key such as
 * `iptables nat POSTROUTING CNI-HOSTPORT-MASQ`: the program, the table, the chain, and the rule's target or source.
 */
import { createHash } from "node:crypto";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { failureReason, runProgram } from "../../util/programs/run-program.ts";
import { publishesOnBridge } from "./bridge.ts";
import type { PluginConfiguration } from "./configurations.ts";
import { firewallObstacle, hostFamilies } from "./firewall/firewall.ts";
import { runTool } from "./tools.ts";
import { type Attachment, interfaceInfoOf } from "./plugins.ts";
import { runExclusively, type ExclusiveRunOptions } from "../util/run-exclusively.ts";

const MAX_CHAIN_NAME = 28;
const LIST_TIMEOUT_MS = 30_000;
/** Enough for 10,000 containers with published ports. */
const MAX_LISTING_BYTES = 32 * 1024 * 1024;

/** Returns the keys of the rules without which the interface loses its published ports or its outbound access. */
export function expectedRules(runId: string, attachment: Attachment): string[] {
  const { network, wanted } = attachment;
  const plugin = (name: string): PluginConfiguration | undefined =>
    network.plugins.find(({ type, backend }) => type === name && (backend || "iptables") === "iptables");
  const [masquerade, dnat] = [chainName("CNI-", runId, attachment), chainName("CNI-DN-", runId, attachment)];
  return interfaceInfoOf(attachment).addresses.flatMap((address) => {
    const rules: string[] = [];
    if (isMasqueraded(attachment)) rules.push(`nat POSTROUTING ${masquerade}`, `nat ${masquerade} MASQUERADE`);
    if (plugin("portmap") && wanted.ports.some(({ hostIp = address }) => programFor(hostIp) === programFor(address))) {
      rules.push("nat PREROUTING CNI-HOSTPORT-DNAT", "nat OUTPUT CNI-HOSTPORT-DNAT", `nat CNI-HOSTPORT-DNAT ${dnat}`, `nat ${dnat} DNAT`);
    }
    if (plugin("firewall")) rules.push("filter FORWARD CNI-FORWARD", `filter CNI-FORWARD ${address}`);
    if (publishesOnBridge(attachment) && plugin("firewall") && programFor(address) === "iptables") rules.push("filter CNI-ADMIN ACCEPT");
    return rules.map((rule) => `${programFor(address)} ${rule}`);
  });
}

/** Lists the tables that the given keys belong to, with one process for each. Rejects with `unavailable`. */
export async function presentRules(keys: readonly string[]): Promise<Set<string>> {
  const present = new Set<string>();
  for (const table of new Set(keys.map((key) => key.split(" ", 2).join(" ")))) {
    for (const line of (await listRules(table)).split("\n")) {
      const fields = line.split(" ");
      for (const option of ["-j", "-s"]) {
        const at = fields.lastIndexOf(option);
        if (at > 0) present.add(`${table} ${fields[1]} ${fields[at + 1]?.split("/", 1)[0]}`);
      }
    }
  }
  return present;
}

/** For a container whose network state is lost (8.20). Its rules would divert the traffic of the next task with its ports. Rejects with `unavailable`. */
export async function unpublishPorts(runId: string): Promise<void> {
  if ((await firewallObstacle()) !== undefined) return;
  for (const family of hostFamilies()) {
    // The plugin names the container in a comment of each rule.
    const rules = (await listRules(`${family} nat`)).split("\n").filter((line) => line.startsWith("-A CNI-HOSTPORT-DNAT ") && line.includes(runId));
    if (rules.length > 0) await runTool(`${family}-restore --wait --noflush`, ["*nat", ...rules.map((rule) => rule.replace("-A", "-D")), "COMMIT"]);
  }
}

async function listRules(table: string): Promise<string> {
  // Other software may have many thousand rules, which the agent need not read.
  const script = 'rules=$("$0" -w -t "$1" -S) || exit; printf "%s\\n" "$rules" | grep "^-A.* CNI-" || :';
  const options = { cwd: "/", env: { PATH: searchPath() }, timeoutMs: LIST_TIMEOUT_MS, maxOutputBytes: MAX_LISTING_BYTES };
  try {
    return (await runProgram("sh", ["-c", script, ...table.split(" ")], options)).stdout;
  } catch (cause) {
    throw new MesarchError("unavailable", `cannot list the rules of ${table}: ${printable(failureReason(cause))}`, { cause });
  }
}

/** Arguments: the program, the chain, the address with its prefix length, the address, the multicast range, the comment. */
const MASQUERADE = `
  program=$1 comment=$6
  ensure() { "$program" -w -t nat -C "$@" -m comment --comment "$comment" 2> /dev/null || "$program" -w -t nat -A "$@" -m comment --comment "$comment"; }
  "$program" -w -t nat -N "$2" 2> /dev/null
  ensure "$2" -d "$3" -j ACCEPT && ensure "$2" ! -d "$5" -j MASQUERADE && ensure POSTROUTING -s "$4" -j "$2"`;

/**
 * The plugins that masquerade also create the interface, so they cannot be run again. This adds their rules under the names that
 * they use, so that they remove the rules when the run leaves. Rejects with `unavailable`, or as `runExclusively` does.
 */
export async function restoreMasquerading(runId: string, attachment: Attachment, runOptions: ExclusiveRunOptions): Promise<void> {
  if (!isMasqueraded(attachment)) return;
  const { prefixes, addresses } = interfaceInfoOf(attachment);
  const [chain, comment] = [chainName("CNI-", runId, attachment), `name: "${attachment.network.name}" id: "${runId}"`];
  for (const [at, address] of addresses.entries()) {
    const multicast = address.includes(":") ? "ff00::/8" : "224.0.0.0/4";
    const args = [programFor(address), chain, prefixes[at]!, address, multicast, comment];
    const { status, stderr } = await runExclusively(runOptions, "sh", "-c", MASQUERADE, "sh", ...args);
    if (status !== 0) throw new MesarchError("unavailable", `cannot masquerade ${address}: ${printable(stderr.trim())}`);
  }
}

function isMasqueraded({ network }: Attachment): boolean {
  return network.plugins.some(
    ({ type, ipMasq, ipMasqBackend }) => (type === "bridge" || type === "ptp") && ipMasq === true && ipMasqBackend !== "nftables",
  );
}

function chainName(prefix: string, runId: string, { network }: Attachment): string {
  return `${prefix}${createHash("sha512").update(`${network.name}${runId}`).digest("hex")}`.slice(0, MAX_CHAIN_NAME);
}

function programFor(address: string): string {
  return address.includes(":") ? "ip6tables" : "iptables";
}
