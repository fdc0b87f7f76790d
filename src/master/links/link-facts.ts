/** Reads what the tests of links need from the other parts of a master. */
import { hostOf, parseHostPort } from "../../core/model/network/host-port.ts";
import type { PortKind } from "../../core/model/network/links.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { CandidateRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { LeaderLoop } from "../leading/leader-loop.ts";
import type { Listener } from "./link-targets.ts";
import type { LeaderFacts } from "./link-watch.ts";

export interface KnownDaemons {
  readonly masters: readonly CandidateRecord[];
  readonly servicesUrls: readonly string[];
  readonly etcdUrls: readonly string[];
  /** Given only if each master has a member of etcd on its host. */
  readonly etcdPeerPort: number | undefined;
}

export function listenersOf({ masters, servicesUrls, etcdUrls, etcdPeerPort }: KnownDaemons): Listener[] {
  const at = (kind: PortKind, url: string): Listener[] => {
    const address = parseHostPort(url.split("://").at(-1)!.split("/")[0]!);
    return address === undefined ? [] : [{ kind, host: hostOf(address.host), port: address.port }];
  };
  const members = etcdUrls.flatMap((url) => at("etcd", url));
  return [
    ...masters.flatMap(({ master: name, address }) => at("master", address).map((listener) => ({ ...listener, name }))),
    ...masters.flatMap(({ http }): Listener[] => (http?.ip === undefined ? [] : [{ kind: "http", host: http.ip, port: http.port! }])),
    ...servicesUrls.flatMap((url) => at("services", url)),
    ...members,
    ...(etcdPeerPort === undefined ? [] : members.map(({ host }): Listener => ({ kind: "etcdPeer", host, port: etcdPeerPort }))),
  ];
}

export function leaderFacts(loop: LeaderLoop, clock: Clock): LeaderFacts {
  const { hosts, agents, listening } = loop.machine.state;
  return {
    suspects: () => hosts.suspects.keys(),
    isSilent: (id) => hosts.silences.get(id)?.kind === "silent",
    // Listening time stands still while a leader is stalled.
    unheardMs: (id) => (agents.confirmed.has(id) && !loop.machine.state.stalled ? listening.at(clock.now()) - agents.lastHeard(id) : Infinity),
    setCutOff: (agentIds) => loop.deliver({ kind: "networkCutOff", agentIds }),
  };
}
