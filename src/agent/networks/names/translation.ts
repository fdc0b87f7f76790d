/** Applies a table to the kernel, inside a container's network namespace. It then works without any process of mesarch. */
import { randomInt } from "node:crypto";
import { dirname, join } from "node:path";
import { type GroupTable, STABLE_ADDRESS_RANGE } from "../../../core/model/network/group-table.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { runExclusively } from "../../util/run-exclusively.ts";
import type { Member } from "./members.ts";
import { abandonedAddresses, CHAIN_PREFIX, DOCKER_RESOLVER, translationRules } from "./rules.ts";
import { EMPTY_TABLE } from "./tables.ts";

const TIMEOUT_MS = 30_000;
/** A shell ends with this status if a program is missing. */
const EXIT_NOT_FOUND = 127;

/**
 * The route to Docker's resolver gives queries the container's address as their source. A loopback source would need `route_localnet`,
 * which opens the container's loopback ports to its neighbours. A connection needs some route before it is translated. Without
 * `tcp_be_liberal`, a late segment is not translated back, and the container resets the connection.
 */
const PREPARE = `
  ip route replace local ${DOCKER_RESOLVER} dev lo src "$address" table local || exit
  ip route get ${STABLE_ADDRESS_RANGE.split("/")[0]} > /dev/null 2>&1 || ip route add ${STABLE_ADDRESS_RANGE} dev eth0 || exit
  { echo 1 > /proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal; } 2> /dev/null`;

/**
 * The rules reset a connection at its next packet. `ss` also ends those that only wait, if the kernel supports that. A jump to one of
 * the chains is inserted only if it is missing, as it is after the container has flushed its rules.
 */
const RESTORE = `
  [ -z "$abandoned" ] || ss --kill --tcp --numeric state established "$abandoned" > /dev/null 2>&1
  jumps=$(iptables-save 2> /dev/null | sed -n 's/^-A \\(OUTPUT -j ${CHAIN_PREFIX}[A-Z]\\{1,8\\}\\)$/-I \\1/p' | head -n 100)
  grep -vxF -e "\${jumps:-none}" | iptables-restore --wait --noflush`;

/** Rejects with a `MesarchError`, or as `runExclusively` does. */
export async function translateAddresses({ namespace, addresses, forwarder, applied }: Member, table: GroupTable): Promise<void> {
  const abandoned = abandonedAddresses(applied?.table ?? EMPTY_TABLE, table).map((address) => `dst ${address}`);
  const options = {
    lock: join(dirname(namespace), "lock"),
    limitMs: TIMEOUT_MS,
    environment: { address: addresses[0]!, abandoned: abandoned.join(" or ") },
    input: translationRules({ table, forwarder, offset: randomInt(2 ** 30) }),
  };
  const script = applied === undefined ? `${PREPARE}${RESTORE}` : RESTORE;
  const { status, stderr } = await runExclusively(options, "nsenter", `--net=${namespace}`, "sh", "-c", script);
  if (status === 0) return;
  if (status === EXIT_NOT_FOUND) {
    throw new MesarchError("refused", "stable addresses need iptables-restore, ip and nsenter, and this host lacks one of them", {
      remedy: "Install the packages iptables, iproute2 and util-linux.",
    });
  }
  throw new MesarchError("unavailable", `the stable addresses cannot be set up in the container's network: ${printable(stderr.trim())}`, {
    remedy: "The host's kernel needs the iptables extensions conntrack, statistic, CT, DNAT and REJECT.",
  });
}
