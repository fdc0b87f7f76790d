/** On the host of an old master, setup and join cannot finish, because no agent obeys that master after a restore elsewhere. */
import { JOIN_RESTORED_CLUSTER } from "../../core/model/problems/restore-advice.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { withRegistryAt } from "../daemons/etcd-access.ts";
import { askKnownMasters, describeLaterGeneration } from "../restored-elsewhere.ts";
import type { Environment } from "../security/user-identity.ts";
import { knownMembers } from "./etcd-failure.ts";
import { ownEtcd } from "./etcd-member.ts";
import type { Host } from "./host.ts";

/** Returns `error`, with another remedy if a master of a later generation answers. */
export async function explainIfSuperseded(host: Host, env: Environment, error: unknown): Promise<unknown> {
  const { code, message } = toMesarchError(error);
  const cause = code === "timed_out" && host.record.role !== "agent" ? await findLaterMaster(host, env).catch(() => undefined) : undefined;
  return cause === undefined ? error : new MesarchError(code, message, { cause: new Error(cause), remedy: JOIN_RESTORED_CLUSTER });
}

async function findLaterMaster(host: Host, env: Environment): Promise<string | undefined> {
  const { paths } = host;
  const answers = await askKnownMasters({ paths, env, masterConfig: paths.config("master"), etcdEndpoints: await knownMembers(paths) });
  // Without a restore there is nothing to compare, and etcd may not answer.
  if (answers.every(({ view }) => (view.epoch?.generation ?? 0) <= 1)) return undefined;
  const found = await withRegistryAt(await ownEtcd(host), (port, signal) => port.read(signal));
  const meta = found && MetaRecord.decode(found.meta);
  return meta && describeLaterGeneration(answers, meta.clusterId, meta.generation);
}
