/** Judges whether this host's TCP connections survive the loss of large packets. */
import { MTU_PROBING, type MtuProbing, SYSCTL_FILE } from "../host/mtu-probing.ts";
import { type Finding, ok, warning } from "./finding.ts";

export function checkMtuProbing({ isOn, isWanted }: MtuProbing): Finding[] {
  if (isOn === undefined) return [];
  if (isOn) return [ok("mtu-probing", `${MTU_PROBING} is on, so TCP continues if large packets are lost`)];
  const message = `${MTU_PROBING} is 0, so a link that loses large packets can stop etcd and other connections`;
  if (isWanted === false) return [ok("mtu-probing", `${message}. ${SYSCTL_FILE} opts out`)];
  const lasting = isWanted === true ? "check that no other file overrides" : "put that setting into";
  return [warning("mtu-probing", message, `Run on this host: sysctl -w ${MTU_PROBING}=1, and ${lasting} ${SYSCTL_FILE}.`)];
}
