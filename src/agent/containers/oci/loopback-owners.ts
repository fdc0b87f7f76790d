/**
 * Decides whose a loopback port is, from facts that no task can create.
 *
 * Linux lets sockets share a port only if the same uid has created them. So each project has a uid for the sockets of its relays, as which
 * no task runs. All of them listen together, and the port is never free while one of the project's containers runs.
 *
 * Some sockets are not shared: those of agents up to release 0.6.0, those of privileged ports, and those in a user namespace that lacks the
 * uid. For these, the control group of the listening process shows which run has the port.
 */
import { createHmac, randomUUID } from "node:crypto";
import { mkdir, readlink, symlink } from "node:fs/promises";
import { join } from "node:path";
import type { LoopbackRelay } from "../../../core/interfaces/run-container.ts";
import type { RelayingRun } from "../../../core/model/containers/loopback-ports.ts";
import { TENANT_IDS } from "../host/tenant-account.ts";
import { listenersOf } from "../statistics/listeners.ts";

/** All agents of a host share it. Like the relays, it outlives an agent and ends with a reboot. */
const KEY_DIRECTORY = "/run/mesarch-loopback";

/** More than a relay needs for the connections of one port. */
const MAX_DESCRIPTORS = 16_384;

export interface RelayHost {
  readonly runs: readonly RelayingRun[];
  readonly processesIn: (runId: string) => readonly number[];
  readonly keyDirectory?: string;
}

/** Adds the uid of the run's project, and the present holder of each port. Rejects with a system error. */
export async function withOwners(relay: LoopbackRelay, runId: string, host: RelayHost): Promise<LoopbackRelay> {
  const { runs, processesIn, keyDirectory = KEY_DIRECTORY } = host;
  const project = runs.find(({ id }) => id === runId)?.project ?? runId;
  const rivals = runs.filter((run) => run.id !== runId && relay.ports.some((entry) => relays(run, entry)));
  const sockets = await Promise.all(
    rivals.map(async (run) => (await listenersOf(processesIn(run.id), MAX_DESCRIPTORS)).map(([inode, port]) => ({ run, inode, port }))),
  );
  const ports = relay.ports.map((entry) => {
    const socket = sockets.flat().find(({ run, port }) => port === entry.port && relays(run, entry));
    return socket === undefined ? entry : { ...entry, holder: { inode: socket.inode, isOwnProject: socket.run.project === project } };
  });
  return { ...relay, ports, socketUid: await socketUidOf(project, keyDirectory) };
}

function relays({ ports }: RelayingRun, wanted: LoopbackRelay["ports"][number]): boolean {
  return ports.some(({ address = "127.0.0.1", port }) => address === wanted.address && port === wanted.port);
}

/**
 * The key keeps a tenant from calculating a project name that has another project's uid. It is the text of a link, which appears
 * atomically. The uid is in the range of the tenants, so that the guard of the daemons' ports applies to it.
 */
async function socketUidOf(project: string, directory: string): Promise<number> {
  const link = join(directory, "key");
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await symlink(randomUUID(), link).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
  const key = await readlink(link);
  return TENANT_IDS.first + (createHmac("sha256", key).update(project).digest().readUIntBE(0, 6) % TENANT_IDS.count);
}
