/** Follows etcd's membership, so that a master uses members that were added after its start. */
import { setTimeout as delay } from "node:timers/promises";
import type { IMember } from "etcd3";
import type { EtcdClient } from "./client.ts";
import { ANSWER_MAX_MS } from "./endpoint.ts";

const POLL_MS = 2_000;
/** While three or more members are healthy, a new member is not needed soon. The loss of one restores the full rate. */
const RESTING_POLLS = 5;

/** Runs until the client is closed. */
export async function followMembers(client: EtcdClient, onMembers: (endpoints: readonly string[]) => void): Promise<void> {
  const scheme = client.config.endpoints[0]!.split(":")[0]!;
  let reported = "";
  while (!client.closed) {
    const endpoint = client.endpoint();
    // A member without a leader may have an outdated list. The client's own health checks report any failure.
    const response = endpoint.healthy ? await endpoint.etcd.cluster.memberList({}, endpoint.unary(ANSWER_MAX_MS)).catch(() => undefined) : undefined;
    const endpoints = votingEndpoints(response?.members ?? [], scheme);
    if (endpoints.length > 0) client.setMembers(endpoints);
    if (endpoints.length > 0 && client.isCertain && endpoints.join() !== reported) {
      onMembers(endpoints);
      reported = endpoints.join();
    }
    const isAtRest = (): boolean => reported === endpoints.join() && endpoints.length >= 3 && client.members.every(({ healthy }) => healthy);
    await delay(POLL_MS, undefined, { ref: false });
    for (let polls = 1; polls < RESTING_POLLS && isAtRest(); polls += 1) await delay(POLL_MS, undefined, { ref: false });
  }
}

/** Learners serve no requests, and a member that has never started has no client URL. */
export function votingEndpoints(members: readonly Pick<IMember, "isLearner" | "clientURLs">[], scheme: string): string[] {
  return members
    .flatMap(({ isLearner, clientURLs }) => (isLearner ? [] : (clientURLs.find((url) => url.startsWith(`${scheme}://`)) ?? [])))
    .toSorted();
}
