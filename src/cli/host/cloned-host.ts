/** Recognizes a host that is a clone of another one (8.22). */
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { readRefusal } from "../../agent/checkpoint/refusal-file.ts";
import { NEW_HOST_COMMAND } from "../../core/model/problems/duplicates.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { acceptsConnections } from "../../util/net/ports.ts";
import { addressState } from "./address.ts";
import type { Host } from "./host.ts";
import { ETCD_PORTS } from "./layout.ts";

export async function cloneErrorOf(host: Host): Promise<MesarchError | undefined> {
  return (await clonedMasterError(host)) ?? readRefusal(await host.workPaths());
}

/** A master's host that has its address is the member of etcd, even if its agent was refused. */
export async function clonedMasterError(host: Host): Promise<MesarchError | undefined> {
  const { role, name, address } = host.record;
  if (role === "agent" || addressState(host.record) !== "outdated") return undefined;
  // A daemon's user may be unable to read the configuration of the others.
  const refusal = await host
    .workPaths()
    .catch(() => workPaths(host.paths.state("agent")))
    .then(readRefusal);
  const hasTwin = refusal !== undefined || (await acceptsConnections({ host: address, port: ETCD_PORTS.client }));
  if (!hasTwin) return undefined;
  // Two masters' hosts that have swapped their addresses look the same.
  return new MesarchError("conflict", `this machine seems to be a clone of the master's host ${name}, whose address ${address} it does not have`, {
    remedy: `If it is a clone, make it a new host: ${NEW_HOST_COMMAND}\nIf only its address has changed, see docs/cluster/hosts.md.`,
  });
}
