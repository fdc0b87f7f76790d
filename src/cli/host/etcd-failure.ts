/**
 * Explains why a host's etcd member does not start to serve. It changes nothing.
 *
 *   this member         the other members      the advice
 *   keeps exiting       have a quorum          its last error, and the commands that replace it
 *   keeps exiting       have none              its last error, and to start them first
 *   keeps exiting       are not known          its last error, and to join; the manual's restore if there are none
 *   has no quorum       any                    that of `outageAdvice`, about all members
 */
import { command } from "../../core/model/problems/problem.ts";
import { hostOfEndpoint } from "../../core/model/problems/cluster.ts";
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import type { EtcdTls } from "../../master/etcd/options.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { clientUrl, peerUrl } from "./configs.ts";
import { EtcdExitError } from "./etcd-exit.ts";
import { readText } from "./files.ts";
import type { Host } from "./host.ts";
import type { HostPaths } from "./layout.ts";

const IF_CORRECTABLE = "If you can correct that cause, such as a full disk or an option, do so, and repeat the command.";
/** The list of members may have been lost with the data. */
const WITHOUT_OTHERS =
  "and the cluster has other masters, repeat mesarch join --master here. This host knows of none. " +
  "Only if there is none, see docs/recover/cluster-state.md, Restore after the loss of the quorum.";

/** Returns the client URLs of the members that this host's master has last seen. */
export async function knownMembers(paths: HostPaths): Promise<string[]> {
  return (await readText(paths.etcdMembers))?.match(/https:\/\/\S+/g) ?? [];
}

/** Returns `error` with the remedy that fits the state of the other members. `endpoints` are members that the host may not know yet. */
export async function explainEtcdFailure(host: Host, tls: EtcdTls, error: unknown, endpoints: readonly string[] = []): Promise<unknown> {
  const own = clientUrl(host.record.address);
  const others = [...new Set([...endpoints, ...(await knownMembers(host.paths))])].filter((url) => url !== own);
  if (error instanceof EtcdExitError) return new MesarchError(error.code, error.message, { remedy: await exitRemedy(host, tls, others) });
  const { code, message } = toMesarchError(error);
  if (code !== "timed_out") return error;
  try {
    (await EtcdAdmin.connect({ endpoints: [own, ...others], tls }))[Symbol.dispose]();
    return error;
  } catch (cause) {
    return new MesarchError(code, message, { cause, remedy: toMesarchError(cause).remedy });
  }
}

async function exitRemedy(host: Host, tls: EtcdTls, others: readonly string[]): Promise<string> {
  const start = `See the log: ${host.supervisor.logCommand("etcd")}\n${IF_CORRECTABLE}\nIf the member's data is damaged,`;
  if (others.length === 0) return `${start} ${WITHOUT_OTHERS}`;
  try {
    using admin = await EtcdAdmin.connect({ endpoints: others, tls });
    // A member that has been removed needs only the join.
    const isListed = (await admin.members()).some((member) => member.peerUrl === peerUrl(host.record.address));
    const steps = replacementSteps(host.record.name, hostOfEndpoint(admin.endpoint), isListed);
    return `${start} replace the member. The others have a quorum and all data, and its files are kept:\n  ${steps.join("\n  ")}`;
  } catch (error) {
    return `${start} it can be replaced only while the others have a quorum. ${toMesarchError(error).remedy ?? ""}`;
  }
}

function replacementSteps(name: string, other: string, isListed: boolean): string[] {
  return [
    ...(isListed ? [`${command("host remove", name, "--yes")}  # on ${other}`] : []),
    `${command("token create master")}  # on ${other}; it prints TOKEN`,
    `${command("join", other)} --master --token TOKEN  # on ${name}`,
  ];
}
